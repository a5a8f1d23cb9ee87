package series

import "slices"

// The metrics that controllers derive for a device without an agent.
const (
	Unpolled = "warren_agentless_unpolled"
	Silent   = "warren_sensor_silent"
)

// The series of a device in a device set carry its class as a label.
const (
	ClassLabel  = "class"
	SensorClass = "sensor"
	VMClass     = "vm"
)

// BuiltIn lists the metrics of machines, and those of devices without an agent.
func BuiltIn() []Metric {
	return slices.Concat(machineMetrics[:], Polled(), []Metric{
		{0, Unpolled, Boolean, "", "1 while none of the device's pollers polls it."},
		{0, Silent, Boolean, "", "1 while a sensor has been quiet for too long, or is reported to be away."},
	})
}

// LookupBuiltIn returns the metric of BuiltIn that has the given full name.
func LookupBuiltIn(name string) (Metric, bool) {
	if m, ok := Lookup(name); ok {
		return m, true
	}
	for _, m := range BuiltIn() {
		if m.Name == name {
			return m, true
		}
	}
	return Metric{}, false
}
