package dialect

import (
	"math"

	"warren/fleet/poller/mqtt/sensor"
)

const (
	// A DS18B20 gives powerOnCelsius when it has lost power before it could measure, and common
	// drivers give unreadCelsius when it does not answer.
	powerOnCelsius, unreadCelsius = 85, -127
	// maxStep is how near the previous value has to be for either to be a temperature, in kelvins.
	maxStep = 10
)

// oneWireValue is no value for the error code of a 1-Wire thermometer, and otherwise v.
func oneWireValue(s *sensor.Sensor, name string, v sensor.Value, fahrenheit bool) sensor.Value {
	celsius := func(v sensor.Value) float64 {
		if fahrenheit {
			return (v.Number - 32) / 1.8
		}
		return v.Number
	}
	near := func(other, margin float64) bool { return math.Abs(celsius(v)-other) <= margin }
	const rounding = 0.001
	if v.Kind != sensor.Number || !near(powerOnCelsius, rounding) && !near(unreadCelsius, rounding) {
		return v
	}
	if last := s.Last(name); last.Kind == sensor.Number && near(celsius(last), maxStep) {
		return v
	}
	return sensor.Value{}
}
