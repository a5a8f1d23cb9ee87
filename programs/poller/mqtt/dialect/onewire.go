package dialect

import (
	"math"

	"warren/programs/poller/mqtt/sensor"
)

const (
	// powerOnCelsius is the reading of a DS18B20 that has lost power before it could measure.
	powerOnCelsius = 85
	// unreadCelsius is the reading that common drivers report when the thermometer does not answer.
	unreadCelsius = -127
	// maxStepKelvins is how close to the previous reading an error code must be to count as a real
	// temperature.
	maxStepKelvins = 10
)

// dropOneWireError returns v, unless v is an error code of a 1-Wire thermometer. It then returns a
// value of the kind None.
func dropOneWireError(s *sensor.Sensor, name string, v sensor.Value, fahrenheit bool) sensor.Value {
	toCelsius := func(v sensor.Value) float64 {
		if fahrenheit {
			return (v.Number - 32) / 1.8
		}
		return v.Number
	}
	isNear := func(other, margin float64) bool { return math.Abs(toCelsius(v)-other) <= margin }

	const rounding = 0.001
	isCode := isNear(powerOnCelsius, rounding) || isNear(unreadCelsius, rounding)
	if v.Kind != sensor.Number || !isCode {
		return v
	}

	// The number is a real temperature if the previous reading was close to it.
	if last := s.LastValue(name); last.Kind == sensor.Number && isNear(toCelsius(last), maxStepKelvins) {
		return v
	}
	return sensor.Value{}
}
