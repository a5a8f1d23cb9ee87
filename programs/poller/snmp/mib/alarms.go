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

// The texts of the problems that finishUPS looks for. Profiles use the same texts, so that a UPS
// that answers several MIBs raises one alert. Every text that begins with outputOff means that the
// load has no power.
const (
	outputOff   = "output off"
	systemOff   = "system off"
	awaitsPower = "awaiting power"
	onBypass    = "on bypass"
	overload    = "overload"
	tooHot      = "temperature out of range"
	inputBad    = "input bad"
	lostUPS     = "communication with the UPS lost"
	abnormal    = "abnormal condition"
)

// alarm is a condition that a UPS can report. It raises a flag if it has one, fails a part if it
// has one, and is otherwise a problem. The zero value stands for a notice that needs no attention.
type alarm struct {
	text     string
	flag     string
	part     component
	severity kind.Severity
}

func warning(text string) alarm  { return alarm{text: text, severity: kind.Warning} }
func critical(text string) alarm { return alarm{text: text, severity: kind.Critical} }

func failure(text, partKind, name string) alarm {
	return alarm{text: text, part: component{kind: partKind, name: name, health: "failed"}}
}

func (p *Poll) raiseAlarm(a alarm) {
	switch {
	case a.text == "":
		return
	case a.flag != "":
		p.addFlag(a.flag, true)
	case a.part.name != "":
		p.addComponent(a.part)
	default:
		p.addProblem(a.severity, a.text)
	}
	p.addFault(a.text)
}

// lookUpAlarm returns the alarm that an OID in a table of alarms stands for. Eaton's cards put the
// OIDs of either MIB into either table.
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
		1:  {text: "battery bad", flag: series.BatteryBad},
		2:  {text: "on battery", flag: series.OnBattery},
		3:  {text: "battery low", flag: series.BatteryLow},
		4:  {text: "battery depleted", flag: series.BatteryLow},
		5:  critical(tooHot),
		6:  warning(inputBad),
		7:  critical("output bad"),
		8:  critical(overload),
		9:  warning(onBypass),
		10: warning("bypass bad"),
		11: critical(outputOff), // as requested
		12: critical(systemOff), // as requested
		13: failure("charger failed", "power supply", "Charger"),
		14: critical(outputOff),
		15: critical(systemOff),
		16: failure("fan failed", "fan", "Fan"),
		17: failure("fuse failed", "system", "Fuse"),
		18: failure("general fault", "system", "UPS"),
		19: failure("self-test failed", "system", "Self-test"),
		20: warning(lostUPS),
		21: critical(awaitsPower),
		22: critical("shutdown pending"),
		23: critical("shutdown imminent"),
		24: {}, // a test is in progress
	}
}

// eatonAlarms returns the alarms of XUPS-MIB, by their number below xupsAlarm.
func eatonAlarms() map[int]alarm {
	standard := standardAlarms()
	return map[int]alarm{
		5: {}, 6: {}, 17: {}, 28: {}, // the mains is back, the battery no longer low, on the inverter, and a test in progress
		3: standard[2], 4: standard[3], 7: standard[8], 8: standard[18], 9: standard[4], 11: standard[9], 12: standard[10], 13: standard[14], 14: standard[6],
		16: standard[23], 23: standard[1], 24: standard[11], 25: standard[19], 26: standard[20], 27: standard[22], 31: standard[5], 32: standard[13],
		33: standard[16], 34: standard[17], 42: standard[7], 43: standard[21], 44: standard[9],
		10: failure("inverter failed", "system", "Inverter"),
		15: warning("building alarm"),
		20: warning("breaker open"),
		29: warning("ambient temperature out of range"),
		30: warning("redundancy lost"),
		35: failure("power switch failed", "system", "Power switch"),
		36: failure("module failed", "system", "Module"),
		37: warning("on the alternate power source"),
		38: warning("alternate power source not available"),
		39: warning(abnormal),
		40: warning("remote temperature out of range"),
		41: warning("remote humidity out of range"),
		51: warning("output not protected"),
	}
}

// apcFlags returns the meanings of the flags of upsBasicStateOutputState in PowerNet-MIB, which
// counts them from 1.
func apcFlags() map[int]alarm {
	standard := standardAlarms()
	return map[int]alarm{
		// These need no attention: on line, in contact, boosting, trimming, calibrating, switched
		// on, testing itself, in a command for a group, and three modes that save energy.
		4: {}, 6: {}, 7: {}, 8: {}, 10: {}, 19: {}, 29: {}, 34: {}, 51: {}, 52: {}, 57: {},
		2: standard[2], 3: standard[3], 5: standard[1], 9: standard[8], 11: standard[4], 12: standard[9], 13: standard[9], 22: standard[22], 24: standard[7],
		25: standard[13], 26: standard[5], 28: standard[5], 30: standard[3], 31: standard[22], 32: standard[22], 33: standard[1], 35: standard[22],
		36: standard[22], 40: standard[14], 41: standard[16], 44: standard[9], 45: standard[5], 47: standard[10], 50: standard[18], 55: standard[10],
		58: standard[14],
		1:  warning(abnormal),
		14: critical(onBypass),
		15: critical(onBypass),
		16: critical(onBypass),
		17: critical(outputOff + " while asleep"),
		18: critical(outputOff + " until power returns"),
		20: critical(outputOff + " during a reboot"),
		21: warning("communication with the battery lost"),
		23: failure("voltage regulator failed", "system", "Voltage regulator"),
		27: warning(tooHot),
		37: failure("inverter failed", "system", "Inverter"),
		38: failure("transfer relay failed", "system", "Transfer relay"),
		39: critical("shut down, or unable to transfer"),
		42: failure("main relay failed", "system", "Main relay"),
		43: failure("bypass relay failed", "system", "Bypass relay"),
		46: warning("battery temperature sensor failed"),
		48: critical("DC bus overvoltage"),
		49: failure("power factor correction failed", "system", "Power factor correction"),
		53: critical(outputOff + " by the emergency switch"),
		54: warning("load over its alarm threshold"),
		56: warning("internal communication failed"),
		59: warning("on standby"),
		60: warning("minor or environment alarm"),
	}
}
