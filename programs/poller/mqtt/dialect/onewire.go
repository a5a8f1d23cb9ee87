package dialect

import (
	"math"

	"warren/programs/poller/mqtt/sensor"
)

const (
	// powerOnCelsius is what a DS18B20 gives when it has lost power before it could measure.
	powerOnCelsius = 85
	// unreadCelsius is what common drivers give when the thermometer does not answer.
	unreadCelsius = -127
	// maxStep is how near the previous value has to be, in kelvins, for one of these codes to count
	// as a real temperature.
	maxStep = 10
)

// oneWireValue returns None if v is an error code of a 1-Wire thermometer, and otherwise v.
func oneWireValue(s *sensor.Sensor, name string, v sensor.Value, fahrenheit bool) sensor.Value {
	celsius := func(v sensor.Value) float64 {
		if fahrenheit {
			return (v.Number - 32) / 1.8
		}
		return v.Number
	}
	near := func(other, margin float64) bool { return math.Abs(celsius(v)-other) <= margin }
	const rounding = 0.001
	isCode := near(powerOnCelsius, rounding) || near(unreadCelsius, rounding)
	if v.Kind != sensor.Number || !isCode {
		return v
	}
	if last := s.Last(name); last.Kind == sensor.Number && near(celsius(last), maxStep) {
		return v
	}
	return sensor.Value{}
}
