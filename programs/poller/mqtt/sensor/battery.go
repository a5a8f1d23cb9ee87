package sensor

import (
	"math"

	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// A battery is low once it is at lowBattery percent or below, until it is above goodBattery again.
const (
	lowBattery  = 15
	goodBattery = 20
)

// maxCellVolts is more than any single cell has.
const maxCellVolts = 5

// Battery says whether and how a value describes a battery of its sensor.
type Battery uint8

const (
	// NoBattery is a value that is not about a battery.
	NoBattery Battery = iota
	// Charge is a number in percent, or a boolean that is true when the battery is low.
	Charge
	// ChargeOrVolts is a Charge without a unit, which may really be a voltage. It counts as a
	// voltage once it has been a fraction below maxCellVolts, unless it has ever reached
	// maxCellVolts.
	ChargeOrVolts
	// volts is a ChargeOrVolts that has turned out to be a voltage.
	volts
)

// updateBattery works out, from a value that has just been reported live, whether it is a battery's
// charge and whether that is low. declared is what the dialect says about the value.
func (v *value) updateBattery(declared Battery) {
	switch {
	case declared != ChargeOrVolts:
		v.battery = declared
	case v.Kind != Number:
	case v.Number >= maxCellVolts:
		v.battery = Charge
	case v.battery == Charge, v.battery == volts: // decided earlier
	case v.Number != math.Trunc(v.Number):
		v.battery = volts
	default:
		v.battery = ChargeOrVolts
	}
	stillLow := v.drained && v.Number <= goodBattery
	v.drained = v.isPercent() && (v.Number <= lowBattery || stillLow)
}

func (v *value) isPercent() bool {
	isCharge := v.battery == Charge || v.battery == ChargeOrVolts
	isInRange := v.Number >= 0 && v.Number <= 100
	return isCharge && v.Kind == Number && isInRange
}

// addBatterySeries adds the charge of the sensor's emptiest battery, and whether any battery is
// low.
func (s *Sensor) addBatterySeries(r *kind.Reading) {
	emptiest := math.Inf(1)
	var known, low bool
	for i := range s.values {
		switch v := &s.values[i]; {
		case v.validUntil == 0:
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
