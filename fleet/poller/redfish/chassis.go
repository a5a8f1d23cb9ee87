package redfish

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/internal/server"
)

// readChassis reads the chassis of a system, or all chassis where those have no sensors.
func (v *visit) readChassis(ctx context.Context, system gjson.Result, thermal, power *section) {
	all, err := v.each(ctx, system.Get("Links.Chassis").Array())
	if !slices.ContainsFunc(all, func(c gjson.Result) bool {
		return cmp.Or(link(c.Get("Thermal")), link(c.Get("ThermalSubsystem")), link(c.Get("Sensors"))) != ""
	}) {
		others, unread := v.collection(ctx, v.root.Get("Chassis"))
		err = cmp.Or(err, unread)
		if len(others) > 0 {
			all = others
		}
	}
	thermal.note(err)
	power.note(err)
	for _, chassis := range all {
		power.rollups = append(power.rollups, power.part(server.System, "Chassis "+text(chassis, "Id"), chassis))
		for _, battery := range chassis.Get("Oem.Hp*.SmartStorageBattery").Array() { // it keeps the caches of HPE's RAID controllers
			power.addRated(server.Battery, "Storage battery", battery, "")
		}
	}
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

// older reads Thermal or Power, and is false where the subsystem that replaces it has to do.
func (v *visit) older(ctx context.Context, chassis gjson.Result, name string, s *section) (gjson.Result, bool) {
	r, err := v.follow(ctx, chassis.Get(name))
	if replaced := link(chassis.Get(name+"Subsystem")) != ""; err == nil && !r.Exists() || replaced && statusOf(err) == http.StatusNotFound {
		return r, false
	}
	s.note(err)
	return r, true
}

// add adds the resources that are present, with a reading where that is not nil.
func (s *section) add(kind string, resources []gjson.Result, reading func(gjson.Result) *float64) {
	for _, r := range resources {
		p := s.part(kind, cmp.Or(name(r), text(r, "DeviceName")), r)
		if present(r) {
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
	if thermal, ok := v.older(ctx, chassis, "Thermal", s); ok {
		s.add(server.Fan, thermal.Get("Fans").Array(), rpm)
		s.add(server.Temperature, thermal.Get("Temperatures").Array(), celsius)
		s.addRedundancy(thermal.Get("Redundancy"), server.Fan)
		return
	}
	subsystem, err := v.follow(ctx, chassis.Get("ThermalSubsystem"))
	s.note(err)
	fans, err := v.collection(ctx, subsystem.Get("Fans"))
	s.note(err)
	sensors, err := readSensors()
	s.note(err)
	if !slices.ContainsFunc(fans, func(fan gjson.Result) bool { return rpm(fan) != nil }) {
		fans = append(fans, ofType(sensors, "Rotational")...)
	}
	temperatures := ofType(sensors, "Temperature")
	if len(temperatures) == 0 {
		metrics, err := v.follow(ctx, subsystem.Get("ThermalMetrics"))
		s.note(err)
		temperatures = metrics.Get("TemperatureReadingsCelsius").Array()
	}
	s.add(server.Fan, fans, rpm)
	s.add(server.Temperature, temperatures, celsius)
	s.addRedundancy(subsystem.Get("FanRedundancy"), server.Fan)
}

// readPower takes the draw of the first chassis that gives one, since another may lie within it.
func (v *visit) readPower(ctx context.Context, chassis gjson.Result, readSensors func() ([]gjson.Result, error), s *section) {
	if power, ok := v.older(ctx, chassis, "Power", s); ok {
		s.watts = cmp.Or(s.watts, number(power, "PowerControl.0.PowerConsumedWatts", "PowerControl.PowerConsumedWatts", "PowerConsumedWatts"))
		s.add(server.Supply, power.Get("PowerSupplies").Array(), nil)
		s.addRedundancy(power.Get("Redundancy"), server.Supply)
		// A server has dozens of voltages, so only a wrong one is worth a line.
		s.add(server.System, slices.DeleteFunc(power.Get("Voltages").Array(), func(r gjson.Result) bool { return !unwell(s.part("", "", r)) }), nil)
		if len(power.Get("PowerSupplies").Array()) > 0 || link(chassis.Get("PowerSubsystem")) == "" {
			return
		}
	}
	subsystem, err := v.follow(ctx, chassis.Get("PowerSubsystem"))
	s.note(err)
	supplies, err := v.collection(ctx, subsystem.Get("PowerSupplies"))
	s.note(err)
	s.add(server.Supply, supplies, nil)
	s.addRedundancy(subsystem.Get("PowerSupplyRedundancy"), server.Supply)
	metrics, err := v.follow(ctx, chassis.Get("EnvironmentMetrics"))
	if s.watts = cmp.Or(s.watts, number(metrics, "PowerWatts.Reading")); s.watts != nil {
		return
	}
	sensors, _ := readSensors() // readThermal says what is missing
	for _, r := range ofType(sensors, "Power") {
		if present(r) && (text(r, "PhysicalContext") == "Chassis" || strings.Contains(strings.ToLower(name(r)), "total")) {
			s.watts = cmp.Or(s.watts, number(r, "Reading"))
		}
	}
	if s.watts == nil {
		s.note(err)
	}
}
