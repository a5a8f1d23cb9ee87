package mib

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

// The plain values of these MIBs are entries of their profiles.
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

// readUPS adds up the output lines, and reads the alarms, which alone tell of a bad battery.
func (p *Poll) readUPS(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, upsAlarmsPresent, upsAlarmDescr, upsOutputPower)
	var watts float64
	var powered, watched bool
	for _, row := range rows {
		if line, ok := row.Cells[2].Number(); ok && line >= 0 {
			watts += line
			powered = true
		}
		watched = watched || row.Cells[0].Exists() || row.Cells[1].Exists()
	}
	if powered && err == nil {
		p.add(series.PowerWatts, watts)
	}
	if watched && err == nil {
		p.flag(series.BatteryBad, false)
	}
	p.addAlarms(rows, err == nil)
	return err
}

func (p *Poll) readEaton(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, xupsAlarms, xupsAlarmDescr)
	p.addAlarms(rows, err == nil)
	return err
}

// addAlarms takes rows that begin with the number of alarms and the OID of one.
func (p *Poll) addAlarms(rows []client.Row, whole bool) {
	present, named := 0, false
	for _, row := range rows {
		present = max(present, row.Cells[0].Int())
		oid := oidOf(row.Cells[1])
		if strings.Trim(oid, ".0") == "" { // some agents keep empty rows
			continue
		}
		named = true
		if a, listed := alarmOf(oid); listed {
			p.raise(a)
		} else {
			p.addUnlisted("alarm", oid[1:])
		}
	}
	if present > 0 && !named && whole {
		p.addUnlisted("alarm count", strconv.Itoa(present))
	}
}

// readAPC reads the flags, which alone tell of an overload, of heat and of failed parts.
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
	set := func(number int) bool { return number <= len(flags) && flags[number-1] == '1' }
	meanings := apcFlags()
	for number := 1; number <= len(flags); number++ {
		switch a, listed := meanings[number]; {
		case !set(number), number == onBattery && (set(calibrating) || set(testing)):
		case listed:
			p.raise(a)
		default:
			p.addUnlisted("status flag", strconv.Itoa(number))
		}
	}
	return err
}

// finishUPS judges what any profile has found of a UPS.
func (p *Poll) finishUPS() {
	p.excuseSelfTest()
	p.judgeLoadAndHeat()
	// A UPS without output is not back on mains, and without the series no alert says so.
	if onBattery := p.added[[2]string{series.OnBattery}]; onBattery.GetValue() == 0 && (p.hasProblem(outputOff) || p.hasProblem(systemOff) || p.hasProblem(awaitsPower)) {
		p.reading.Series = slices.DeleteFunc(p.reading.Series, func(s *agentlessv1.Series) bool { return s == onBattery })
		delete(p.added, [2]string{series.OnBattery})
	}
	lost := slices.IndexFunc(p.problems, func(each problem) bool { return each.text == lostUPS })
	if lost >= 0 {
		p.Unread(p.problems[lost].profile, errors.New("the network card has lost its connection to the UPS"))
	}
	// What only follows from another alert raises none of its own.
	onBattery := p.added[[2]string{series.OnBattery}].GetValue() == 1
	explained := slices.ContainsFunc(p.equipment.GetFaults(), func(fault string) bool { return fault != abnormal })
	p.problems = slices.DeleteFunc(p.problems, func(each problem) bool {
		return each.unlisted && lost >= 0 || each.text == inputBad && onBattery || each.text == abnormal && explained
	})
	p.describeBattery()
}

// judgeLoadAndHeat goes by the numbers, since many cards have no alarm for either.
func (p *Poll) judgeLoadAndHeat() {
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
	p.hot = hottest >= hotCelsius || p.hot && hottest >= cooledCelsius
	if p.hot {
		p.addProblem(kind.Critical, tooHot)
	}
}

// excuseSelfTest takes back that a UPS is on its battery while it tests that with the mains there.
func (p *Poll) excuseSelfTest() {
	value := func(name string) float64 { return p.added[[2]string{series.SensorValue, name}].GetValue() }
	onBattery, output := p.added[[2]string{series.OnBattery}], value("Output 1 (V)")
	if onBattery != nil && value("Self-test running") == 1 && output > 0 && value("Input 1 (V)") >= 0.9*output {
		onBattery.Value = 0
	}
}

// describeBattery sums up what any profile has found of a UPS.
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
