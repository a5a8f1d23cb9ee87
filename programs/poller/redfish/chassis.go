package redfish

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
)

// readChassis reads the thermal and power data of a system's chassis. If those have no sensors, it
// reads all chassis of the controller instead.
func (v *visit) readChassis(ctx context.Context, system gjson.Result, thermal, power *section) {
	all, err := v.followAll(ctx, system.Get("Links.Chassis").Array())
	hasSensors := func(chassis gjson.Result) bool {
		return cmp.Or(linkOf(chassis.Get("Thermal")), linkOf(chassis.Get("ThermalSubsystem")), linkOf(chassis.Get("Sensors"))) != ""
	}
	if !slices.ContainsFunc(all, hasSensors) {
		others, othersErr := v.collection(ctx, v.root.Get("Chassis"))
		err = cmp.Or(err, othersErr)
		if len(others) > 0 {
			all = others
		}
	}
	thermal.recordErr(err)
	power.recordErr(err)
	for _, chassis := range all {
		power.rollups = append(power.rollups, power.part(server.System, "Chassis "+text(chassis, "Id"), chassis))
		for _, battery := range chassis.Get("Oem.Hp*.SmartStorageBattery").Array() { // this battery keeps the caches of HPE's RAID controllers
			power.addIfRated(server.Battery, "Storage battery", battery, "")
		}
	}
	// Both readThermal and readPower may need a chassis' sensors, which are read at most once.
	sensors := make([]func() ([]gjson.Result, error), len(all))
	for i, chassis := range all {
		sensors[i] = sync.OnceValues(func() ([]gjson.Result, error) { return v.collection(ctx, chassis.Get("Sensors")) })
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for i, chassis := range all {
			v.readThermal(ctx, chassis, sensors[i], thermal)
		}
	})
	for i, chassis := range all {
		v.readPower(ctx, chassis, sensors[i], power)
	}
	reading.Wait()
}

// readLegacy reads a chassis' resource Thermal or Power, as name says. It returns false if the
// caller has to use the subsystem that replaces that resource.
func (v *visit) readLegacy(ctx context.Context, chassis gjson.Result, name string, s *section) (gjson.Result, bool) {
	r, err := v.follow(ctx, chassis.Get(name))
	notLinked := err == nil && !r.Exists()
	replaced := linkOf(chassis.Get(name+"Subsystem")) != "" && statusOf(err) == http.StatusNotFound
	if notLinked || replaced {
		return r, false
	}
	s.recordErr(err)
	return r, true
}

// add adds a part for each resource that is present. reading, which may be nil, extracts the part's
// reading.
func (s *section) add(kind string, resources []gjson.Result, reading func(gjson.Result) *float64) {
	for _, r := range resources {
		p := s.part(kind, cmp.Or(nameOf(r), text(r, "DeviceName")), r)
		if isPresent(r) {
			if reading != nil {
				p.Reading = reading(r)
			}
			s.parts = append(s.parts, p)
		}
	}
}

func celsius(r gjson.Result) *float64 { return number(r, "ReadingCelsius", "Reading") }

func rpm(r gjson.Result) *float64 {
	if units := strings.ToLower(text(r, "ReadingUnits", "Units")); units == "percent" || units == "%" {
		return number(r, "SpeedRPM")
	}
	return number(r, "SpeedPercent.SpeedRPM", "SpeedRPM", "Reading", "ReadingRPM", "CurrentReading")
}

func ofType(sensors []gjson.Result, readingType string) []gjson.Result {
	return slices.DeleteFunc(slices.Clone(sensors), func(r gjson.Result) bool { return text(r, "ReadingType") != readingType })
}

func (v *visit) readThermal(ctx context.Context, chassis gjson.Result, readSensors func() ([]gjson.Result, error), s *section) {
	if thermal, ok := v.readLegacy(ctx, chassis, "Thermal", s); ok {
		s.add(server.Fan, thermal.Get("Fans").Array(), rpm)
		s.add(server.Temperature, thermal.Get("Temperatures").Array(), celsius)
		s.addRedundancy(thermal.Get("Redundancy"), server.Fan)
		return
	}
	subsystem, err := v.follow(ctx, chassis.Get("ThermalSubsystem"))
	s.recordErr(err)
	fans, err := v.collection(ctx, subsystem.Get("Fans"))
	s.recordErr(err)
	sensors, err := readSensors()
	s.recordErr(err)
	if !slices.ContainsFunc(fans, func(fan gjson.Result) bool { return rpm(fan) != nil }) {
		fans = append(fans, ofType(sensors, "Rotational")...)
	}
	temperatures := ofType(sensors, "Temperature")
	if len(temperatures) == 0 {
		metrics, err := v.follow(ctx, subsystem.Get("ThermalMetrics"))
		s.recordErr(err)
		temperatures = metrics.Get("TemperatureReadingsCelsius").Array()
	}
	s.add(server.Fan, fans, rpm)
	s.add(server.Temperature, temperatures, celsius)
	s.addRedundancy(subsystem.Get("FanRedundancy"), server.Fan)
}

// readPower reads a chassis' power supplies. The server's draw comes from the first chassis that
// gives one, since another chassis may lie within it.
func (v *visit) readPower(ctx context.Context, chassis gjson.Result, readSensors func() ([]gjson.Result, error), s *section) {
	if power, ok := v.readLegacy(ctx, chassis, "Power", s); ok {
		s.watts = cmp.Or(s.watts, number(power, "PowerControl.0.PowerConsumedWatts", "PowerControl.PowerConsumedWatts", "PowerConsumedWatts"))
		s.add(server.Supply, power.Get("PowerSupplies").Array(), nil)
		s.addRedundancy(power.Get("Redundancy"), server.Supply)
		// A server has dozens of voltages, so only a wrong one is worth a line.
		wrongVoltages := slices.DeleteFunc(power.Get("Voltages").Array(), func(r gjson.Result) bool { return !isUnwell(s.part("", "", r)) })
		s.add(server.System, wrongVoltages, nil)
		if len(power.Get("PowerSupplies").Array()) > 0 || linkOf(chassis.Get("PowerSubsystem")) == "" {
			return
		}
	}
	subsystem, err := v.follow(ctx, chassis.Get("PowerSubsystem"))
	s.recordErr(err)
	supplies, err := v.collection(ctx, subsystem.Get("PowerSupplies"))
	s.recordErr(err)
	s.add(server.Supply, supplies, nil)
	s.addRedundancy(subsystem.Get("PowerSupplyRedundancy"), server.Supply)
	metrics, err := v.follow(ctx, chassis.Get("EnvironmentMetrics"))
	s.watts = cmp.Or(s.watts, number(metrics, "PowerWatts.Reading"))
	if s.watts != nil {
		return
	}
	sensors, _ := readSensors() // readThermal reports the error
	for _, r := range ofType(sensors, "Power") {
		if isPresent(r) && (text(r, "PhysicalContext") == "Chassis" || strings.Contains(strings.ToLower(nameOf(r)), "total")) {
			s.watts = cmp.Or(s.watts, number(r, "Reading"))
		}
	}
	if s.watts == nil {
		s.recordErr(err)
	}
}
