package sensor

import (
	"math"

	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

// A battery is low from lowBattery percent down, until it is above goodBattery again.
const lowBattery, goodBattery = 15, 20

// maxCellVolts is more than any single cell has.
const maxCellVolts = 5

// Battery is what a value says about a battery of its sensor.
type Battery uint8

const (
	// NoBattery is any other value.
	NoBattery Battery = iota
	// Charge is a number in percent, or a boolean that is true when the battery is low.
	Charge
	// ChargeOrVolts is a Charge without a unit. It is taken for volts once it has had a fraction
	// below maxCellVolts, unless it has been higher.
	ChargeOrVolts
	volts
)

// noteBattery judges a value that has just been reported live.
func (v *value) noteBattery(declared Battery) {
	switch {
	case declared != ChargeOrVolts:
		v.battery = declared
	case v.Kind != Number:
	case v.Number >= maxCellVolts:
		v.battery = Charge
	case v.battery == Charge, v.battery == volts:
	case v.Number != math.Trunc(v.Number):
		v.battery = volts
	default:
		v.battery = ChargeOrVolts
	}
	v.drained = v.isPercent() && (v.Number <= lowBattery || v.drained && v.Number <= goodBattery)
}

func (v *value) isPercent() bool {
	return (v.battery == Charge || v.battery == ChargeOrVolts) && v.Kind == Number && v.Number >= 0 && v.Number <= 100
}

// measureBattery reports the emptiest of the sensor's batteries.
func (s *Sensor) measureBattery(r *kind.Reading) {
	emptiest := math.Inf(1)
	var known, low bool
	for i := range s.values {
		switch v := &s.values[i]; {
		case v.until == 0:
		case v.isPercent():
			emptiest = min(emptiest, v.Number)
			known = true
			low = low || v.drained
		case v.battery == Charge && v.Kind == Boolean:
			known = true
			low = low || v.Number != 0
		}
	}
	if emptiest <= 100 {
		r.Add(series.Battery, emptiest/100)
	}
	if known {
		r.AddBool(series.BatteryLow, low)
	}
}
