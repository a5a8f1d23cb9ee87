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

// These are the OIDs whose values need logic to interpret. The simple values of the same MIBs are
// read by entries in the built-in profiles.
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

// A UPS counts as too hot once it reaches hotCelsius, a temperature that lead-acid batteries are
// not made for. It stays too hot until it is back below cooledCelsius.
const (
	hotCelsius    = 50
	cooledCelsius = 47
)

// readUPS reads UPS-MIB. It adds up the power of the output lines, and reads the alarms, which are
// the only sign of a bad battery in this MIB.
func (p *Poll) readUPS(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, upsAlarmsPresent, upsAlarmDescr, upsOutputPower)
	var watts float64
	var hasPower, hasAlarmTable bool
	for _, row := range rows {
		if lineWatts, ok := row.Cells[2].Number(); ok && lineWatts >= 0 {
			watts += lineWatts
			hasPower = true
		}
		hasAlarmTable = hasAlarmTable || row.Cells[0].Exists() || row.Cells[1].Exists()
	}

	if hasPower && err == nil {
		p.addSeries(series.PowerWatts, watts)
	}
	if hasAlarmTable && err == nil {
		// Start with a good battery. addAlarms raises the flag if the battery is bad.
		p.addFlag(series.BatteryBad, false)
	}
	p.addAlarms(rows, err == nil)
	return err
}

func (p *Poll) readEatonAlarms(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, xupsAlarms, xupsAlarmDescr)
	p.addAlarms(rows, err == nil)
	return err
}

// addAlarms raises the alarms in rows. A row's first cell is the number of active alarms, and its
// second cell is the OID of an alarm. complete means that the walk had no error.
func (p *Poll) addAlarms(rows []client.Row, complete bool) {
	alarmCount := 0
	anyNamed := false
	for _, row := range rows {
		alarmCount = max(alarmCount, row.Cells[0].Int())
		oid := valueAsOID(row.Cells[1])
		if strings.Trim(oid, ".0") == "" { // some agents keep empty rows
			continue
		}
		anyNamed = true
		if a, listed := lookUpAlarm(oid); listed {
			p.raiseAlarm(a)
		} else {
			p.addUnlistedValue("alarm", oid[1:])
		}
	}

	if alarmCount > 0 && !anyNamed && complete {
		p.addUnlistedValue("alarm count", strconv.Itoa(alarmCount))
	}
}

// readAPCFlags reads APC's status flags, which are the only sign of an overload, of heat and of
// failed parts. The flags come as a string of zeros and ones.
func (p *Poll) readAPCFlags(ctx context.Context) error {
	// The positions of some flags, counted from 1.
	const (
		onBattery   = 2
		calibrating = 10
		testing     = 29
	)

	v, err := p.client.Get(ctx, upsBasicStateOutputState)
	flags := v[0].Text()
	if strings.EqualFold(flags, "unknown") {
		p.addProblem(kind.Warning, textLostUPS)
	}
	// The flags are ignored if they have other characters than zeros and ones, or if none is set.
	if strings.Trim(flags, "01") != "" || !strings.Contains(flags, "1") {
		return err
	}

	isSet := func(number int) bool { return number <= len(flags) && flags[number-1] == '1' }
	alarms := apcAlarms()
	for number := 1; number <= len(flags); number++ {
		switch a, listed := alarms[number]; {
		// Running on battery is no alarm during a calibration or a self-test.
		case !isSet(number), number == onBattery && (isSet(calibrating) || isSet(testing)):
		case listed:
			p.raiseAlarm(a)
		default:
			p.addUnlistedValue("status flag", strconv.Itoa(number))
		}
	}
	return err
}

// finishUPS draws conclusions from the combined results of all profiles for a UPS.
func (p *Poll) finishUPS() {
	p.ignoreSelfTest()
	p.checkLoadAndHeat()

	// A UPS whose output is off is not on battery, but it is not back on mains either. Leave the
	// series out, so that the alert for running on battery does not end.
	noOutput := p.hasProblem(textOutputOff) || p.hasProblem(textSystemOff) || p.hasProblem(textAwaitingPower)
	if onBattery := p.seriesByKey[[2]string{series.OnBattery}]; onBattery.GetValue() == 0 && noOutput {
		p.reading.Series = slices.DeleteFunc(p.reading.Series, func(s *agentlessv1.Series) bool { return s == onBattery })
		delete(p.seriesByKey, [2]string{series.OnBattery})
	}

	lostIndex := slices.IndexFunc(p.problems, func(prob problem) bool { return prob.text == textLostUPS })
	if lostIndex >= 0 {
		p.MarkUnread(p.problems[lostIndex].profile, errors.New("the network card has lost its connection to the UPS"))
	}

	// Drop the problems that only follow from another alert.
	onBattery := p.seriesByKey[[2]string{series.OnBattery}].GetValue() == 1
	hasSpecificFault := slices.ContainsFunc(p.equipment.GetFaults(), func(fault string) bool { return fault != textAbnormal })
	p.problems = slices.DeleteFunc(p.problems, func(prob problem) bool {
		switch {
		case prob.unlisted && lostIndex >= 0:
			return true
		case prob.text == textInputBad:
			return onBattery
		case prob.text == textAbnormal:
			return hasSpecificFault
		}
		return false
	})

	p.describeBattery()
}

// checkLoadAndHeat reports an overload or overheating from the measured values, since many UPS
// network cards have no alarm for either.
func (p *Poll) checkLoadAndHeat() {
	var load float64
	for key, s := range p.seriesByKey {
		if key[0] == series.OutputLoad {
			load = max(load, s.GetValue())
		}
	}
	if load > 1 {
		p.addProblem(kind.Critical, textOverload)
	}

	if p.lastClass != "ups" {
		return
	}
	celsius := func(sensor string) float64 { return p.seriesByKey[[2]string{series.SensorCelsius, sensor}].GetValue() }
	hottest := max(celsius("Battery"), celsius("Ambient"))
	stillHot := p.overheated && hottest >= cooledCelsius
	p.overheated = hottest >= hotCelsius || stillHot
	if p.overheated {
		p.addProblem(kind.Critical, textTooHot)
	}
}

// ignoreSelfTest clears the flag for running on battery if the UPS is only testing its battery
// while the mains is present.
func (p *Poll) ignoreSelfTest() {
	sensorValue := func(name string) float64 { return p.seriesByKey[[2]string{series.SensorValue, name}].GetValue() }
	onBattery := p.seriesByKey[[2]string{series.OnBattery}]
	outputVolts := sensorValue("Output 1 (V)")
	isSelfTest := onBattery != nil && sensorValue("Self-test running") == 1
	if isSelfTest && outputVolts > 0 && sensorValue("Input 1 (V)") >= 0.9*outputVolts {
		onBattery.Value = 0
	}
}

// describeBattery adds a finding that sums up the UPS's power and battery.
func (p *Poll) describeBattery() {
	var facts []string
	switch s := p.seriesByKey[[2]string{series.OnBattery}]; {
	case s.GetValue() == 1:
		facts = append(facts, "on battery")
	case p.hasProblem(textOnBypass):
		facts = append(facts, textOnBypass)
	case s != nil:
		facts = append(facts, "on mains")
	}

	if s := p.seriesByKey[[2]string{series.Battery}]; s != nil {
		facts = append(facts, fmt.Sprintf("charged to %.0f %%", 100*s.GetValue()))
	}
	if s := p.seriesByKey[[2]string{series.BatterySeconds}]; s != nil {
		facts = append(facts, fmt.Sprintf("enough for %.0f minutes", s.GetValue()/60))
	}
	if p.seriesByKey[[2]string{series.BatteryLow}].GetValue() == 1 {
		facts = append(facts, "battery low")
	}
	if p.seriesByKey[[2]string{series.BatteryBad}].GetValue() == 1 {
		facts = append(facts, "battery needs replacing")
	}

	if len(facts) > 0 {
		p.reading.AddFinding("Power: %s.", strings.Join(facts, ", "))
	}
}
