package fleet

import (
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// What an adjustment of a rule is on begins with one of these, or is empty for everything.
const (
	OnCustomer = "customer:"
	OnSite     = "site:"
	OnDevice   = "device:"
)

// The alerts about the limits that people set on the values of sensors. Their adjustments have the
// name of the value after a colon: "SensorHigh:temperature".
const (
	SensorHigh = "SensorHigh"
	SensorLow  = "SensorLow"
)

// SensorLimit splits the rule of such an adjustment, whose alert may be in any case. The alert is
// empty for other rules.
func SensorLimit(rule string) (alert, value string) {
	before, value, _ := strings.Cut(rule, ":")
	for _, alert := range []string{SensorHigh, SensorLow} {
		if strings.EqualFold(before, alert) {
			return alert, value
		}
	}
	return "", ""
}

// SwitchedOff is the reason of an alert that ended because its rule was switched off.
const SwitchedOff = "switched off"

// Setting describes an adjustment: "off", "on", or its threshold with a unit.
func Setting(a *fleetv1.Adjustment, unit string) string {
	switch {
	case a.GetOff():
		return "off"
	case a.Value == nil:
		return "on"
	}
	return Quantity(a.GetValue(), unit)
}

// Quantity writes a threshold with its unit.
func Quantity(value float64, unit string) string {
	if unit != "" && unit != "%" {
		unit = " " + unit
	}
	return strconv.FormatFloat(value, 'f', -1, 64) + unit
}
