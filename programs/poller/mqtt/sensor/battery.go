package sensor

import (
	"math"

	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// A battery becomes low at or below lowBatteryPercent, and stays low until it is above
// goodBatteryPercent.
const (
	lowBatteryPercent  = 15
	goodBatteryPercent = 20
)

// maxCellVolts is higher than the voltage of any single cell.
const maxCellVolts = 5

// Battery says whether and how a value describes a battery of its sensor.
type Battery uint8

const (
	// NoBattery is a value that is not about a battery.
	NoBattery Battery = iota
	// Charge is a number in percent, or a boolean that is true when the battery is low.
	Charge
	// ChargeOrVolts is a number without a unit, which may be a Charge or a voltage. Once the number
	// has reached maxCellVolts, it is a Charge for good. Otherwise it counts as a voltage as soon
	// as it has had a fractional part.
	ChargeOrVolts
	// volts is a ChargeOrVolts that has turned out to be a voltage.
	volts
)

// updateBattery decides, after a live report of v, whether v is a battery's charge and whether that
// charge is low. declared is the dialect's classification of the value.
func (v *trackedValue) updateBattery(declared Battery) {
	switch {
	case declared != ChargeOrVolts:
		v.battery = declared
	// Only a number can show whether the value is a charge or a voltage.
	case v.Kind != Number:
	case v.Number >= maxCellVolts:
		v.battery = Charge
	case v.battery == Charge, v.battery == volts: // decided earlier
	case v.Number != math.Trunc(v.Number):
		v.battery = volts
	default:
		v.battery = ChargeOrVolts
	}

	isStillLow := v.isLowBattery && v.Number <= goodBatteryPercent
	v.isLowBattery = v.isChargePercent() && (v.Number <= lowBatteryPercent || isStillLow)
}

func (v *trackedValue) isChargePercent() bool {
	isCharge := v.battery == Charge || v.battery == ChargeOrVolts
	isInRange := v.Number >= 0 && v.Number <= 100
	return isCharge && v.Kind == Number && isInRange
}

// addBatterySeries adds two series to r: the charge of the sensor's emptiest battery, and whether
// any battery is low.
func (s *Sensor) addBatterySeries(r *kind.Reading) {
	emptiest := math.Inf(1)
	var hasBattery, anyLow bool
	for i := range s.values {
		switch v := &s.values[i]; {
		// An expired value is skipped.
		case v.validUntil == 0:
		case v.isChargePercent():
			emptiest = min(emptiest, v.Number)
			hasBattery = true
			anyLow = anyLow || v.isLowBattery
		case v.battery == Charge && v.Kind == Boolean:
			hasBattery = true
			anyLow = anyLow || v.Number != 0
		}
	}

	// emptiest is still infinite if no battery reports a percentage.
	if emptiest <= 100 {
		r.Add(series.Battery, emptiest/100)
	}
	if hasBattery {
		r.AddBool(series.BatteryLow, anyLow)
	}
}
