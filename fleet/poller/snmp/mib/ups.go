package mib

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

// UPS-MIB (RFC 1628). Its plain values are entries of the profile.
const (
	upsOutputPower     = ".1.3.6.1.2.1.33.1.4.4.1.4"
	upsAlarmsPresent   = ".1.3.6.1.2.1.33.1.6.1"
	upsAlarmDescr      = ".1.3.6.1.2.1.33.1.6.2.1.2"
	upsWellKnownAlarms = ".1.3.6.1.2.1.33.1.6.3"
)

// readUPS adds up the output lines, and reads the alarms, which alone tell of a bad battery.
func (p *Poll) readUPS(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, upsOutputPower, upsAlarmsPresent, upsAlarmDescr)
	words := map[string]string{
		"1": "battery bad", "2": "on battery", "3": "battery low", "4": "battery depleted", "5": "temperature out of range", "6": "input bad",
		"7": "output bad", "8": "overload", "9": "on bypass", "10": "bypass bad", "13": "charger failed", "14": "output off", "15": "system off",
		"16": "fan failed", "17": "fuse failed", "18": "general fault", "19": "self-test failed", "20": "communication with the UPS lost",
		"21": "awaiting power", "22": "shutdown pending", "23": "shutdown imminent",
	}
	var watts float64
	var powered, watched bool
	var faults []string
	for _, row := range rows {
		if line, ok := row.Cells[0].Number(); ok && line >= 0 {
			watts, powered = watts+line, true
		}
		alarm, _ := client.Below(oidOf(row.Cells[2]), upsWellKnownAlarms)
		if fault := words[strings.TrimSuffix(alarm, ".0")]; fault != "" && !slices.Contains(faults, fault) {
			faults = append(faults, fault)
		}
		watched = watched || row.Cells[1].Exists() || row.Cells[2].Exists()
	}
	if powered && err == nil {
		p.add(series.PowerWatts, watts)
	}
	if bad := slices.Contains(faults, words["1"]); bad || watched && err == nil {
		p.flag(series.BatteryBad, bad)
	}
	for alarm, metric := range map[string]string{"2": series.OnBattery, "3": series.BatteryLow, "4": series.BatteryLow} {
		if slices.Contains(faults, words[alarm]) {
			p.flag(metric, true)
		}
	}
	for _, part := range [][3]string{{"13", "power supply", "Charger"}, {"16", "fan", "Fan"}, {"17", "system", "Fuse"}, {"18", "system", "UPS"}} {
		if slices.Contains(faults, words[part[0]]) {
			p.addComponent(component{kind: part[1], name: part[2], health: "failed"})
		}
	}
	if p.addFaults(faults); err == nil && slices.Contains(faults, words["20"]) {
		return errors.New("the network card has lost its connection to the UPS")
	}
	return err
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
	if s := p.added[[2]string{series.OnBattery}]; s != nil {
		facts = append(facts, map[bool]string{false: "on mains", true: "on battery"}[s.GetValue() == 1])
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
