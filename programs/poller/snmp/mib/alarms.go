package mib

import (
	"strconv"
	"strings"

	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
)

// The roots of the OIDs that name alarms, in UPS-MIB (RFC 1628) and in Eaton's XUPS-MIB.
const (
	upsWellKnownAlarms = ".1.3.6.1.2.1.33.1.6.3"
	xupsAlarm          = ".1.3.6.1.4.1.534.1.7"
)

// These are the texts of the problems that finishUPS looks for. Profiles use the same texts, so
// that a UPS that supports several MIBs raises only one alert. Every text that begins with
// textOutputOff means that the load has no power.
const (
	textOutputOff     = "output off"
	textSystemOff     = "system off"
	textAwaitingPower = "awaiting power"
	textOnBypass      = "on bypass"
	textOverload      = "overload"
	textTooHot        = "temperature out of range"
	textInputBad      = "input bad"
	textLostUPS       = "communication with the UPS lost"
	textAbnormal      = "abnormal condition"
)

// alarm is a condition that a UPS can report. At most one of the fields after text is set, and it
// decides how the alarm is reported. The zero value stands for a notice that needs no attention.
type alarm struct {
	text string
	// flagMetric is a Boolean metric that the alarm sets to 1.
	flagMetric string
	// failedPart is a component that the alarm reports as failed.
	failedPart component
	// severity is the severity of a problem that the alarm reports.
	severity kind.Severity
}

func warningAlarm(text string) alarm  { return alarm{text: text, severity: kind.Warning} }
func criticalAlarm(text string) alarm { return alarm{text: text, severity: kind.Critical} }

// failureAlarm returns an alarm that reports a component as failed.
func failureAlarm(text, partKind, partName string) alarm {
	return alarm{text: text, failedPart: component{kind: partKind, name: partName, health: "failed"}}
}

func (p *Poll) raiseAlarm(a alarm) {
	switch {
	case a.text == "":
		return
	case a.flagMetric != "":
		p.addFlag(a.flagMetric, true)
	case a.failedPart.name != "":
		p.addComponent(a.failedPart)
	default:
		p.addProblem(a.severity, a.text)
	}
	p.addFault(a.text)
}

// lookUpAlarm returns the alarm that an OID in a table of alarms stands for, and reports whether
// the OID is known. It searches both MIBs, since Eaton's network cards put the OIDs of either MIB
// into either table.
func lookUpAlarm(oid string) (a alarm, listed bool) {
	oid = strings.TrimSuffix(oid, ".0")
	for root, table := range map[string]func() map[int]alarm{upsWellKnownAlarms: standardAlarms, xupsAlarm: eatonAlarms} {
		if rest, below := client.Below(oid, root); below {
			number, _ := strconv.Atoi(rest) // no alarm has the number 0
			a, listed = table()[number]
		}
	}
	return a, listed
}

// standardAlarms returns the alarms of UPS-MIB, by their number below upsWellKnownAlarms.
func standardAlarms() map[int]alarm {
	return map[int]alarm{
		1:  {text: "battery bad", flagMetric: series.BatteryBad},
		2:  {text: "on battery", flagMetric: series.OnBattery},
		3:  {text: "battery low", flagMetric: series.BatteryLow},
		4:  {text: "battery depleted", flagMetric: series.BatteryLow},
		5:  criticalAlarm(textTooHot),
		6:  warningAlarm(textInputBad),
		7:  criticalAlarm("output bad"),
		8:  criticalAlarm(textOverload),
		9:  warningAlarm(textOnBypass),
		10: warningAlarm("bypass bad"),
		11: criticalAlarm(textOutputOff), // as requested
		12: criticalAlarm(textSystemOff), // as requested
		13: failureAlarm("charger failed", "power supply", "Charger"),
		14: criticalAlarm(textOutputOff),
		15: criticalAlarm(textSystemOff),
		16: failureAlarm("fan failed", "fan", "Fan"),
		17: failureAlarm("fuse failed", "system", "Fuse"),
		18: failureAlarm("general fault", "system", "UPS"),
		19: failureAlarm("self-test failed", "system", "Self-test"),
		20: warningAlarm(textLostUPS),
		21: criticalAlarm(textAwaitingPower),
		22: criticalAlarm("shutdown pending"),
		23: criticalAlarm("shutdown imminent"),
		24: {}, // a test is in progress
	}
}

// eatonAlarms returns the alarms of XUPS-MIB, by their number below xupsAlarm.
func eatonAlarms() map[int]alarm {
	standard := standardAlarms()
	return map[int]alarm{
		// These need no attention: mains back, battery no longer low, on the inverter, and test in
		// progress.
		5: {}, 6: {}, 17: {}, 28: {},

		// These mean the same as alarms of UPS-MIB.
		3: standard[2], 4: standard[3], 7: standard[8], 8: standard[18], 9: standard[4], 11: standard[9], 12: standard[10], 13: standard[14], 14: standard[6],
		16: standard[23], 23: standard[1], 24: standard[11], 25: standard[19], 26: standard[20], 27: standard[22], 31: standard[5], 32: standard[13],
		33: standard[16], 34: standard[17], 42: standard[7], 43: standard[21], 44: standard[9],

		// These exist only in XUPS-MIB.
		10: failureAlarm("inverter failed", "system", "Inverter"),
		15: warningAlarm("building alarm"),
		20: warningAlarm("breaker open"),
		29: warningAlarm("ambient temperature out of range"),
		30: warningAlarm("redundancy lost"),
		35: failureAlarm("power switch failed", "system", "Power switch"),
		36: failureAlarm("module failed", "system", "Module"),
		37: warningAlarm("on the alternate power source"),
		38: warningAlarm("alternate power source not available"),
		39: warningAlarm(textAbnormal),
		40: warningAlarm("remote temperature out of range"),
		41: warningAlarm("remote humidity out of range"),
		51: warningAlarm("output not protected"),
	}
}

// apcAlarms returns the alarm for each flag of upsBasicStateOutputState in APC's PowerNet-MIB. The
// key is the flag's position, counted from 1.
func apcAlarms() map[int]alarm {
	standard := standardAlarms()
	return map[int]alarm{
		// These need no attention: on line, in contact, boosting, trimming, calibrating, switched
		// on, testing itself, in a command for a group, and three modes that save energy.
		4: {}, 6: {}, 7: {}, 8: {}, 10: {}, 19: {}, 29: {}, 34: {}, 51: {}, 52: {}, 57: {},

		// These mean the same as alarms of UPS-MIB.
		2: standard[2], 3: standard[3], 5: standard[1], 9: standard[8], 11: standard[4], 12: standard[9], 13: standard[9], 22: standard[22], 24: standard[7],
		25: standard[13], 26: standard[5], 28: standard[5], 30: standard[3], 31: standard[22], 32: standard[22], 33: standard[1], 35: standard[22],
		36: standard[22], 40: standard[14], 41: standard[16], 44: standard[9], 45: standard[5], 47: standard[10], 50: standard[18], 55: standard[10],
		58: standard[14],

		// These have a meaning or a severity of their own.
		1:  warningAlarm(textAbnormal),
		14: criticalAlarm(textOnBypass),
		15: criticalAlarm(textOnBypass),
		16: criticalAlarm(textOnBypass),
		17: criticalAlarm(textOutputOff + " while asleep"),
		18: criticalAlarm(textOutputOff + " until power returns"),
		20: criticalAlarm(textOutputOff + " during a reboot"),
		21: warningAlarm("communication with the battery lost"),
		23: failureAlarm("voltage regulator failed", "system", "Voltage regulator"),
		27: warningAlarm(textTooHot),
		37: failureAlarm("inverter failed", "system", "Inverter"),
		38: failureAlarm("transfer relay failed", "system", "Transfer relay"),
		39: criticalAlarm("shut down, or unable to transfer"),
		42: failureAlarm("main relay failed", "system", "Main relay"),
		43: failureAlarm("bypass relay failed", "system", "Bypass relay"),
		46: warningAlarm("battery temperature sensor failed"),
		48: criticalAlarm("DC bus overvoltage"),
		49: failureAlarm("power factor correction failed", "system", "Power factor correction"),
		53: criticalAlarm(textOutputOff + " by the emergency switch"),
		54: warningAlarm("load over its alarm threshold"),
		56: warningAlarm("internal communication failed"),
		59: warningAlarm("on standby"),
		60: warningAlarm("minor or environment alarm"),
	}
}
