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

// readChassis reads the thermal and power data of a system's chassis. If the chassis that the
// system links to have no sensors, it reads all chassis of the controller instead.
func (c *connection) readChassis(ctx context.Context, system gjson.Result, thermal, power *section) {
	chassisList, err := c.followLinks(ctx, system.Get("Links.Chassis").Array())
	hasSensors := func(chassis gjson.Result) bool {
		return cmp.Or(linkOf(chassis.Get("Thermal")), linkOf(chassis.Get("ThermalSubsystem")), linkOf(chassis.Get("Sensors"))) != ""
	}
	if !slices.ContainsFunc(chassisList, hasSensors) {
		allChassis, allErr := c.readCollection(ctx, c.root.Get("Chassis"))
		err = cmp.Or(err, allErr)
		if len(allChassis) > 0 {
			chassisList = allChassis
		}
	}
	thermal.recordErr(err)
	power.recordErr(err)

	for _, chassis := range chassisList {
		power.rollups = append(power.rollups, power.newPart(server.System, "Chassis "+textAt(chassis, "Id"), chassis))
		// This battery backs the caches of HPE's RAID controllers.
		for _, battery := range chassis.Get("Oem.Hp*.SmartStorageBattery").Array() {
			power.addIfHasStatus(server.Battery, "Storage battery", battery, "")
		}
	}

	// Both readThermal and readPower may need a chassis' sensors, which are read at most once.
	sensorReaders := make([]func() ([]gjson.Result, error), len(chassisList))
	for i, chassis := range chassisList {
		sensorReaders[i] = sync.OnceValues(func() ([]gjson.Result, error) { return c.readCollection(ctx, chassis.Get("Sensors")) })
	}

	var readers sync.WaitGroup
	readers.Go(func() {
		for i, chassis := range chassisList {
			c.readThermal(ctx, chassis, sensorReaders[i], thermal)
		}
	})
	for i, chassis := range chassisList {
		c.readPower(ctx, chassis, sensorReaders[i], power)
	}
	readers.Wait()
}

// readLegacyResource reads the chassis' resource with the given name, "Thermal" or "Power". It
// returns false if the caller has to read the resource's successor instead, which is
// ThermalSubsystem or PowerSubsystem.
func (c *connection) readLegacyResource(ctx context.Context, chassis gjson.Result, name string, s *section) (gjson.Result, bool) {
	r, err := c.followLink(ctx, chassis.Get(name))
	notLinked := err == nil && !r.Exists()
	replaced := linkOf(chassis.Get(name+"Subsystem")) != "" && statusOf(err) == http.StatusNotFound
	if notLinked || replaced {
		return r, false
	}
	s.recordErr(err)
	return r, true
}

// addParts adds a part for each resource that is present. readingOf extracts a part's reading from
// its resource, and may be nil.
func (s *section) addParts(kind string, resources []gjson.Result, readingOf func(gjson.Result) *float64) {
	for _, r := range resources {
		p := s.newPart(kind, cmp.Or(nameOf(r), textAt(r, "DeviceName")), r)
		if isPresent(r) {
			if readingOf != nil {
				p.Reading = readingOf(r)
			}
			s.parts = append(s.parts, p)
		}
	}
}

func celsiusReading(r gjson.Result) *float64 { return numberAt(r, "ReadingCelsius", "Reading") }

func rpmReading(r gjson.Result) *float64 {
	// The property Reading is no use if it is in percent.
	if units := strings.ToLower(textAt(r, "ReadingUnits", "Units")); units == "percent" || units == "%" {
		return numberAt(r, "SpeedRPM")
	}
	return numberAt(r, "SpeedPercent.SpeedRPM", "SpeedRPM", "Reading", "ReadingRPM", "CurrentReading")
}

func sensorsOfType(sensors []gjson.Result, readingType string) []gjson.Result {
	return slices.DeleteFunc(slices.Clone(sensors), func(r gjson.Result) bool { return textAt(r, "ReadingType") != readingType })
}

// readThermal reads a chassis' fans and temperatures.
func (c *connection) readThermal(ctx context.Context, chassis gjson.Result, readSensors func() ([]gjson.Result, error), s *section) {
	if thermal, ok := c.readLegacyResource(ctx, chassis, "Thermal", s); ok {
		s.addParts(server.Fan, thermal.Get("Fans").Array(), rpmReading)
		s.addParts(server.Temperature, thermal.Get("Temperatures").Array(), celsiusReading)
		s.addRedundancy(thermal.Get("Redundancy"), server.Fan)
		return
	}

	// Without the legacy resource, use the subsystem and the chassis' sensors.
	subsystem, err := c.followLink(ctx, chassis.Get("ThermalSubsystem"))
	s.recordErr(err)
	fans, err := c.readCollection(ctx, subsystem.Get("Fans"))
	s.recordErr(err)
	sensors, err := readSensors()
	s.recordErr(err)

	if !slices.ContainsFunc(fans, func(fan gjson.Result) bool { return rpmReading(fan) != nil }) {
		fans = append(fans, sensorsOfType(sensors, "Rotational")...)
	}
	temperatures := sensorsOfType(sensors, "Temperature")
	if len(temperatures) == 0 {
		metrics, err := c.followLink(ctx, subsystem.Get("ThermalMetrics"))
		s.recordErr(err)
		temperatures = metrics.Get("TemperatureReadingsCelsius").Array()
	}

	s.addParts(server.Fan, fans, rpmReading)
	s.addParts(server.Temperature, temperatures, celsiusReading)
	s.addRedundancy(subsystem.Get("FanRedundancy"), server.Fan)
}

// readPower reads a chassis' power supplies. The server's power consumption comes from the first
// chassis that gives one, since a later chassis may lie within that one.
func (c *connection) readPower(ctx context.Context, chassis gjson.Result, readSensors func() ([]gjson.Result, error), s *section) {
	if power, ok := c.readLegacyResource(ctx, chassis, "Power", s); ok {
		s.watts = cmp.Or(s.watts, numberAt(power, "PowerControl.0.PowerConsumedWatts", "PowerControl.PowerConsumedWatts", "PowerConsumedWatts"))
		s.addParts(server.Supply, power.Get("PowerSupplies").Array(), nil)
		s.addRedundancy(power.Get("Redundancy"), server.Supply)
		// A server has dozens of voltages, so only the unhealthy ones are listed.
		badVoltages := slices.DeleteFunc(power.Get("Voltages").Array(), func(r gjson.Result) bool { return !isUnhealthy(s.newPart("", "", r)) })
		s.addParts(server.System, badVoltages, nil)
		if len(power.Get("PowerSupplies").Array()) > 0 || linkOf(chassis.Get("PowerSubsystem")) == "" {
			return
		}
	}

	// Without the legacy resource, or if it lists no supplies, use the subsystem.
	subsystem, err := c.followLink(ctx, chassis.Get("PowerSubsystem"))
	s.recordErr(err)
	supplies, err := c.readCollection(ctx, subsystem.Get("PowerSupplies"))
	s.recordErr(err)
	s.addParts(server.Supply, supplies, nil)
	s.addRedundancy(subsystem.Get("PowerSupplyRedundancy"), server.Supply)

	metrics, err := c.followLink(ctx, chassis.Get("EnvironmentMetrics"))
	s.watts = cmp.Or(s.watts, numberAt(metrics, "PowerWatts.Reading"))
	if s.watts != nil {
		return
	}

	// Fall back to a sensor for the total power. readThermal reports any error in reading the
	// sensors.
	sensors, _ := readSensors()
	for _, r := range sensorsOfType(sensors, "Power") {
		if isPresent(r) && (textAt(r, "PhysicalContext") == "Chassis" || strings.Contains(strings.ToLower(nameOf(r)), "total")) {
			s.watts = cmp.Or(s.watts, numberAt(r, "Reading"))
		}
	}
	if s.watts == nil {
		s.recordErr(err)
	}
}
