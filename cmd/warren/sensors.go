package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
)

func newSensors(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sensors [SELECTOR...]",
		Short: "List, count, configure and update sensors",
		Long: `List the sensors, or count them by a field. A SELECTOR is a sensor, the name of a
source, tag:T, site:S, customer:C, a saved search, or an expression as for warren
devices. DRIFT names the settings for which a sensor keeps reporting another value
than was asked for. warren device shows one sensor with its values and settings.`,
		Example: `  warren sensors
  warren sensors 'device.battery < 0.2'
  warren sensors 'device.firmware == "1.4.2"' --count-by area`,
	}
	a.listsClass(cmd, classList{
		class: "sensor", noun: "sensor", first: "warren sources add mqtt NAME mqtt://HOST",
		heading: []string{"NAME", "STATE", "MODEL", "FIRMWARE", "BATTERY", "AREA", "LAST SEEN", "DRIFT"},
		spare:   []string{"MODEL", "LAST SEEN"}, row: sensorRow,
	})
	cmd.AddCommand(newSensorsSet(a), newSensorsUpdate(a), newSensorsForget(a))
	return cmd
}

func sensorRow(hit *fleetv1.SearchHit, _ map[string]string) []string {
	s := hit.GetSummary()
	inv := s.GetInventory()
	drift := mention(inv.GetSensor().GetSettings(), func(one *fleetv1.Setting) string { return onlyIf(one.GetDrifted(), one.GetName()) })
	return []string{
		hit.GetRecord().GetName(), stateWords(hit.GetRecord()), inv.GetHardware().GetModel(), inv.GetHardware().GetFirmware(),
		batteryLevel(s.GetReadings()), inv.GetArea(), heardAgo(s.GetLastSeen()), drift,
	}
}

// heardAgo is shorter than a time, which leaves a narrow terminal room for the name.
func heardAgo(at int64) string {
	const day = 24 * time.Hour
	age := time.Since(millis(at))
	for _, unit := range []time.Duration{day, time.Hour, time.Minute} {
		if age >= unit {
			return onlyIf(at != 0, spanWords(age.Truncate(unit))+" ago")
		}
	}
	return spanWords(max(age, 0).Truncate(time.Second)) + " ago"
}

func batteryLevel(r *fleetv1.LatestReadings) string {
	return onlyIf(r != nil && r.Battery != nil, usedShare(r.GetBattery()))
}

// sensor has the rows of a sensor's description.
func (d description) sensor() [][2]string {
	inv := d.GetInventory()
	now := d.GetHit().GetSummary().GetReadings()
	s := inv.GetSensor()
	if s == nil {
		return nil
	}
	var values, settings []string
	for _, name := range slices.Sorted(maps.Keys(now.GetValues())) {
		values = append(values, strings.TrimSpace(name+": "+strconv.FormatFloat(now.GetValues()[name], 'f', -1, 64)+" "+s.GetUnits()[name]))
	}
	for _, one := range s.GetSettings() {
		if one.Reported == nil && one.GetDesired() == "" || one.GetName() == "area" {
			continue
		}
		reported := cmp.Or(onlyIf(one.Reported == nil, "not reported"), one.GetReported(), `""`)
		settings = append(settings, one.GetName()+": "+commas(reported, prefixed("desired ", one.GetDesired()), onlyIf(one.GetDrifted(), "drifted")))
	}
	return slices.Concat([][2]string{
		{"area", dash(inv.GetArea())},
		{"dialect", s.GetDialect()},
		{"update", prefixed("offers firmware ", onlyIf(s.GetAvailableFirmware() != inv.GetHardware().GetFirmware(), s.GetAvailableFirmware()))},
		{"silent", onlyIf(s.GetSilentAfter() > 0, fmt.Sprintf("after %s without a message", spanWords(time.Duration(s.GetSilentAfter())*time.Second)))},
		{"", onlyIf(!d.GetHit().GetRecord().GetOnline() && len(values) > 0, "as it last reported:")},
		{"battery", batteryLevel(now)},
		{"values", onlyIf(len(values) == 0, "none")},
	}, labelled("values", values), labelled("settings", settings))
}
