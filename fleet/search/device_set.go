package search

import (
	"maps"
	"slices"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	fleetv1 "warren/api/warren/fleet/v1"
)

// sensorFields returns the search fields of sensors. For other devices they are unknown, except
// that area is empty and drift is false.
func sensorFields() []field {
	type setting = fleetv1.Setting
	sensor := section[fleetv1.Sensor](func(d *Device) *fleetv1.Sensor { return d.Summary.GetInventory().GetSensor() })
	settingsMap := func(get func(*setting) (string, bool)) accessor {
		return sensor.newAccessor("map", func(s *fleetv1.Sensor) ref.Val {
			out := map[string]string{}
			for _, entry := range s.GetSettings() {
				if text, has := get(entry); has {
					out[entry.GetName()] = text
				}
			}
			return stringMap(out)
		})
	}

	return []field{
		{"area", "where a sensor is; empty without one", accessor{"string", Summary, func(d *Device) ref.Val { return types.String(d.Summary.GetInventory().GetArea()) }}},
		{"battery", "charge of a sensor's battery, from 0 to 1", section[float64](func(d *Device) *float64 {
			if latest := d.latestReadings(); latest != nil {
				return latest.Battery
			}
			return nil
		}).doubleValue(deref)},
		{"dialect", "json, home-assistant, zigbee2mqtt, tasmota or shelly", sensor.textValue((*fleetv1.Sensor).GetDialect)},
		{"available_firmware", "version that a sensor offers to update to", sensor.textValue((*fleetv1.Sensor).GetAvailableFirmware)},
		{"settings", "what a sensor reports of each setting, by name, as text", settingsMap(func(s *setting) (string, bool) { return s.GetReported(), s.Reported != nil })},
		{"desired", "what was asked of each setting, by name, as text", settingsMap(func(s *setting) (string, bool) { return s.GetDesired(), s.GetDesired() != "" })},
		{"drift", "whether a sensor keeps reporting another value than was asked for", accessor{"bool", Summary, func(d *Device) ref.Val {
			return types.Bool(slices.ContainsFunc(d.Summary.GetInventory().GetSensor().GetSettings(), (*setting).GetDrifted))
		}}},
		{"drifted", "settings that have drifted", sensor.listValue(driftedSettings)},
	}
}

func driftedSettings(s *fleetv1.Sensor) (names []string) {
	for _, setting := range s.GetSettings() {
		if setting.GetDrifted() {
			names = append(names, setting.GetName())
		}
	}
	return names
}

// vmFields returns the search fields of virtual machines without an agent.
func vmFields() []field {
	type machine = fleetv1.VirtualMachine
	vm := section[machine](func(d *Device) *machine { return d.Summary.GetInventory().GetVm() })
	return []field{
		{"stopped", "whether it is a virtual machine that somebody has stopped", accessor{"bool", Record, func(d *Device) ref.Val { return types.Bool(d.Record.GetAgentless().GetStopped()) }}},
		{"vm.state", "running, stopped, starting, stopping, suspended, terminated or unknown", vm.textValue((*machine).GetState)},
		{"vm.size", "instance type, or processors and memory", vm.textValue((*machine).GetSize)},
		{"vm.zone", "availability zone or cluster", vm.textValue((*machine).GetZone)},
		{"vm.host", "hypervisor that it runs on", vm.textValue((*machine).GetHost)},
		{"vm.tags", "the provider's tags, by key", vm.newAccessor("map", func(m *machine) ref.Val { return stringMap(m.GetTags()) })},
		{"vm.open_ports", "what its security groups open to everybody, such as tcp/22", vm.newAccessor("list", func(m *machine) ref.Val {
			if !m.GetOpenPortsKnown() {
				return nil
			}
			return stringList(m.GetOpenPorts())
		})},
		{"vm.open_ports_known", "whether it has security groups, and they have been read", vm.boolValue((*machine).GetOpenPortsKnown)},
		{"vm.resize_stops", "whether a resize has to stop it", vm.boolValue((*machine).GetResizeStops)},
	}
}

func stringMap(m map[string]string) ref.Val {
	if m == nil { // so that JSON shows an empty object, and not null
		m = map[string]string{}
	}
	return types.NewStringStringMap(types.DefaultTypeAdapter, m)
}

// formatPairs returns the entries of a map as KEY=VALUE, sorted by key.
func formatPairs(m map[string]string) (out []string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, key+"="+m[key])
	}
	return out
}

// classOfField returns the class of devices to which a field belongs, such as "vm". A search counts
// a device of that class as undecided if it lacks the field. The result is "" for a field whose
// absence is not counted.
func classOfField(path string) string {
	switch {
	case path == "battery":
		return "sensor"
	case strings.HasPrefix(path, "vm."):
		return "vm"
	}
	return ""
}

func hasClass(d *Device, classes []string) bool {
	return slices.Contains(classes, d.Summary.GetInventory().GetClass())
}
