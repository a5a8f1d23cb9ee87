package mib

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
)

// These are the OIDs that need logic. The plain values of the same MIBs are entries in their
// profiles.
const (
	// UPS-MIB (RFC 1628).
	upsOutputPower   = ".1.3.6.1.2.1.33.1.4.4.1.4"
	upsAlarmsPresent = ".1.3.6.1.2.1.33.1.6.1"
	upsAlarmDescr    = ".1.3.6.1.2.1.33.1.6.2.1.2"
	// Eaton's XUPS-MIB.
	xupsAlarms     = xupsAlarm + ".1"
	xupsAlarmDescr = xupsAlarm + ".2.1.2"
	// APC's PowerNet-MIB.
	upsBasicStateOutputState = ".1.3.6.1.4.1.318.1.1.1.11.1.1.0"
)

// A UPS is too hot from hotCelsius on, which lead-acid batteries are not made for, until it is
// back below cooledCelsius.
const (
	hotCelsius    = 50
	cooledCelsius = 47
)

// readUPS adds up the power of the output lines, and reads the alarms, which are the only sign of a
// bad battery in this MIB.
func (p *Poll) readUPS(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, upsAlarmsPresent, upsAlarmDescr, upsOutputPower)
	var watts float64
	var hasPower, hasAlarmTable bool
	for _, row := range rows {
		if line, ok := row.Cells[2].Number(); ok && line >= 0 {
			watts += line
			hasPower = true
		}
		hasAlarmTable = hasAlarmTable || row.Cells[0].Exists() || row.Cells[1].Exists()
	}
	if hasPower && err == nil {
		p.addSeries(series.PowerWatts, watts)
	}
	if hasAlarmTable && err == nil {
		p.addFlag(series.BatteryBad, false)
	}
	p.addAlarms(rows, err == nil)
	return err
}

func (p *Poll) readEaton(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, xupsAlarms, xupsAlarmDescr)
	p.addAlarms(rows, err == nil)
	return err
}

// addAlarms raises the alarms in rows, whose first cell is the number of alarms and whose second is
// the OID of an alarm. complete means that the walk had no error.
func (p *Poll) addAlarms(rows []client.Row, complete bool) {
	alarmCount := 0
	anyNamed := false
	for _, row := range rows {
		alarmCount = max(alarmCount, row.Cells[0].Int())
		oid := oidOf(row.Cells[1])
		if strings.Trim(oid, ".0") == "" { // some agents keep empty rows
			continue
		}
		anyNamed = true
		if a, listed := lookUpAlarm(oid); listed {
			p.raiseAlarm(a)
		} else {
			p.addUnlisted("alarm", oid[1:])
		}
	}
	if alarmCount > 0 && !anyNamed && complete {
		p.addUnlisted("alarm count", strconv.Itoa(alarmCount))
	}
}

// readAPC reads APC's status flags, which are the only sign of an overload, of heat and of failed
// parts.
func (p *Poll) readAPC(ctx context.Context) error {
	const (
		onBattery   = 2
		calibrating = 10
		testing     = 29
	)
	v, err := p.client.Get(ctx, upsBasicStateOutputState)
	flags := v[0].Text()
	if strings.EqualFold(flags, "unknown") {
		p.addProblem(kind.Warning, lostUPS)
	}
	if strings.Trim(flags, "01") != "" || !strings.Contains(flags, "1") {
		return err
	}
	isSet := func(number int) bool { return number <= len(flags) && flags[number-1] == '1' }
	meanings := apcFlags()
	for number := 1; number <= len(flags); number++ {
		switch a, listed := meanings[number]; {
		case !isSet(number), number == onBattery && (isSet(calibrating) || isSet(testing)):
		case listed:
			p.raiseAlarm(a)
		default:
			p.addUnlisted("status flag", strconv.Itoa(number))
		}
	}
	return err
}

// finishUPS draws conclusions from what all profiles together have found about a UPS.
func (p *Poll) finishUPS() {
	p.excuseSelfTest()
	p.checkLoadAndHeat()
	// A UPS without output is not back on mains. Leaving the series out keeps the alert from ending.
	noOutput := p.hasProblem(outputOff) || p.hasProblem(systemOff) || p.hasProblem(awaitsPower)
	if onBattery := p.added[[2]string{series.OnBattery}]; onBattery.GetValue() == 0 && noOutput {
		p.reading.Series = slices.DeleteFunc(p.reading.Series, func(s *agentlessv1.Series) bool { return s == onBattery })
		delete(p.added, [2]string{series.OnBattery})
	}
	lost := slices.IndexFunc(p.problems, func(found problem) bool { return found.text == lostUPS })
	if lost >= 0 {
		p.Unread(p.problems[lost].profile, errors.New("the network card has lost its connection to the UPS"))
	}
	// A problem that only follows from another alert raises none of its own.
	onBattery := p.added[[2]string{series.OnBattery}].GetValue() == 1
	explained := slices.ContainsFunc(p.equipment.GetFaults(), func(fault string) bool { return fault != abnormal })
	p.problems = slices.DeleteFunc(p.problems, func(found problem) bool {
		switch {
		case found.unlisted && lost >= 0:
			return true
		case found.text == inputBad:
			return onBattery
		case found.text == abnormal:
			return explained
		}
		return false
	})
	p.describeBattery()
}

// checkLoadAndHeat raises an overload or heat from the measured values, since many cards have no
// alarm for either.
func (p *Poll) checkLoadAndHeat() {
	var load float64
	for key, s := range p.added {
		if key[0] == series.OutputLoad {
			load = max(load, s.GetValue())
		}
	}
	if load > 1 {
		p.addProblem(kind.Critical, overload)
	}
	if p.class != "ups" {
		return
	}
	celsius := func(sensor string) float64 { return p.added[[2]string{series.SensorCelsius, sensor}].GetValue() }
	hottest := max(celsius("Battery"), celsius("Ambient"))
	stillHot := p.hot && hottest >= cooledCelsius
	p.hot = hottest >= hotCelsius || stillHot
	if p.hot {
		p.addProblem(kind.Critical, tooHot)
	}
}

// excuseSelfTest clears the flag for running on battery while a UPS only tests its battery and the
// mains is present.
func (p *Poll) excuseSelfTest() {
	value := func(name string) float64 { return p.added[[2]string{series.SensorValue, name}].GetValue() }
	onBattery := p.added[[2]string{series.OnBattery}]
	output := value("Output 1 (V)")
	isSelfTest := onBattery != nil && value("Self-test running") == 1
	if isSelfTest && output > 0 && value("Input 1 (V)") >= 0.9*output {
		onBattery.Value = 0
	}
}

// describeBattery adds a finding that sums up the UPS's power and battery.
func (p *Poll) describeBattery() {
	var facts []string
	switch s := p.added[[2]string{series.OnBattery}]; {
	case s.GetValue() == 1:
		facts = append(facts, "on battery")
	case p.hasProblem(onBypass):
		facts = append(facts, onBypass)
	case s != nil:
		facts = append(facts, "on mains")
	}
	if s := p.added[[2]string{series.Battery}]; s != nil {
		facts = append(facts, fmt.Sprintf("charged to %.0f %%", 100*s.GetValue()))
	}
	if s := p.added[[2]string{series.BatterySeconds}]; s != nil {
		facts = append(facts, fmt.Sprintf("enough for %.0f minutes", s.GetValue()/60))
	}
	if p.added[[2]string{series.BatteryLow}].GetValue() == 1 {
		facts = append(facts, "battery low")
	}
	if p.added[[2]string{series.BatteryBad}].GetValue() == 1 {
		facts = append(facts, "battery needs replacing")
	}
	if len(facts) > 0 {
		p.reading.Found("Power: %s.", strings.Join(facts, ", "))
	}
}
