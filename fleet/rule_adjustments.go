package fleet

import (
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// An adjustment changes an alert rule's threshold, or switches the rule off or on. Its field On
// names its target, and begins with one of these prefixes. An empty On means all devices.
const (
	OnCustomer = "customer:"
	OnSite     = "site:"
	OnDevice   = "device:"
)

// The alerts that fire when a sensor's value crosses a limit that people have set. In an
// adjustment, the alert's name is followed by a colon and the value's name:
// "SensorHigh:temperature".
const (
	SensorHigh = "SensorHigh"
	SensorLow  = "SensorLow"
)

// ParseSensorLimit splits a rule name such as "SensorHigh:temperature" into the alert and the
// value's name. The alert is matched without regard to case. Both results are empty for other
// rules.
func ParseSensorLimit(rule string) (alert, value string) {
	prefix, value, _ := strings.Cut(rule, ":")
	for _, alert := range []string{SensorHigh, SensorLow} {
		if strings.EqualFold(prefix, alert) {
			return alert, value
		}
	}
	return "", ""
}

// SwitchedOff is the reason of an alert that ended because its rule was switched off.
const SwitchedOff = "switched off"

// FormatAdjustment returns "off", "on", or the adjustment's threshold with the given unit.
func FormatAdjustment(a *fleetv1.Adjustment, unit string) string {
	switch {
	case a.GetOff():
		return "off"
	case a.Value == nil:
		return "on"
	}
	return FormatQuantity(a.GetValue(), unit)
}

// FormatQuantity returns a threshold with its unit, as in "90%" or "5 min".
func FormatQuantity(value float64, unit string) string {
	if unit != "" && unit != "%" {
		unit = " " + unit
	}
	return strconv.FormatFloat(value, 'f', -1, 64) + unit
}
