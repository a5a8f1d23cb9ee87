package snmp

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// alarms returns the series that make a default rule fire, sorted and without "warren_".
func alarms(r *kind.Reading) []string {
	var out []string
	values := kindtest.Values(r)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		name := strings.TrimPrefix(key, "warren_")
		switch metric, _, _ := strings.Cut(name, " "); metric {
		case "device_problem", "component_failing", "disk_failing", "array_degraded", "on_battery", "battery_low", "battery_bad", "printer_fault":
			if values[key] > 0 {
				out = append(out, fmt.Sprintf("%s=%v", name, values[key]))
			}
		}
	}
	return out
}

// sample is an invented device in testdata/faults.
func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/faults/" + name + ".snmprec")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// pollOnce allows parts to be unread.
func pollOnce(t *testing.T, recordings ...string) *kind.Reading {
	t.Helper()
	r, err := pollWithin(t, newBench(t, kindtest.Device{}, recordings...), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAUPSThatDoesNotProtectItsLoadIsNotOnMains(t *testing.T) {
	for name, want := range map[string]string{
		"ups-apc-asleep-until-power-returns": "device_problem output off until power returns=2",
		"ups-cyberpower-asleep":              "device_problem output off while asleep=2",
		"ups-apc-failure-bypass":             "device_problem on bypass=2",
		"ups-mib-bypass":                     "device_problem on bypass=1",
		"ups-apc-output-off":                 "device_problem output off=2",
		"ups-mib-output-off":                 "device_problem output bad=2, device_problem output off=2",
		"ups-apc-card-lost-ups":              "device_problem communication with the UPS lost=1",
	} {
		r := pollOnce(t, sample(t, name))
		if got := strings.Join(alarms(r), ", "); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
		if strings.Contains(strings.Join(r.Findings, " "), "on mains") || len(r.Inventory.GetEquipment().GetFaults()) == 0 {
			t.Errorf("%s: found %v", name, r.Findings)
		}
		if lost := strings.Contains(name, "lost"); lost != (len(unread(r)) > 0) {
			t.Errorf("%s: unread %v", name, unread(r))
		}
	}
}

func TestEveryMakersUPSAlertsWhenOverloadedOrTooHot(t *testing.T) {
	const want = "device_problem overload=2, device_problem temperature out of range=2"
	for maker, recording := range map[string]string{
		"UPS-MIB's alarms": sample(t, "ups-mib-overheated-overloaded"),
		"UPS-MIB":          "m.33.1.2.7.0|2|58\nm.33.1.4.4.1.5.1|2|40\nm.33.1.4.4.1.5.2|2|110",
		"APC":              "e.318.1.1.1.2.2.2.0|66|58\ne.318.1.1.1.4.2.3.0|66|110",
		"CyberPower":       "e.3808.1.1.1.2.2.3.0|66|58\ne.3808.1.1.1.4.2.3.0|66|110",
		"Eaton":            "e.534.1.2.4.0|2|90\ne.534.1.6.1.0|2|58\ne.534.1.4.1.0|2|110",
		"MGE":              "e.705.1.5.7.0|2|58\ne.705.1.7.2.1.4.1|2|110",
	} {
		if got := strings.Join(alarms(pollOnce(t, recording)), ", "); got != want {
			t.Errorf("%s: got %s", maker, got)
		}
	}
}

// The controllers end OnBattery only by a value of 0.
func TestAUPSThatGoesFromBatteryToOffHasNotRecovered(t *testing.T) {
	for _, c := range []struct{ other, oid, battery, off, mains string }{
		{"", "e.318.1.1.1.4.1.1.0", "3", "11", "2"},
		{"e.3808.1.1.1.2.2.1.0|66|3", "e.3808.1.1.1.4.1.1.0", "3", "6", "2"},
		{"e.534.1.2.4.0|2|3\ne.705.1.7.3.0|2|2", "e.534.1.4.5.0", "5", "2", "3"},
		{"", "m.33.1.4.1.0", "5", "2", "3"},
	} {
		b := newBench(t, kindtest.Device{})
		expect(t, b.poll(t, c.other, c.oid+"|2|"+c.battery), map[string]float64{"on_battery": 1})
		r := b.poll(t, c.other, c.oid+"|2|"+c.off)
		expect(t, r, map[string]float64{"on_battery": none})
		if got := alarms(r); len(got) != 1 || !strings.HasSuffix(got[0], "=2") {
			t.Errorf("%s: alarms %v", c.oid, got)
		}
		r = b.poll(t, c.other, c.oid+"|2|"+c.mains)
		expect(t, r, map[string]float64{"on_battery": 0})
		if got := alarms(r); len(got) > 0 {
			t.Errorf("%s: alarms %v", c.oid, got)
		}
	}
}

func TestAProblemWhoseStateVanishesHasNotEnded(t *testing.T) {
	const battery = "e.318.1.1.1.2.2.1.0|66|100"
	b := newBench(t, kindtest.Device{})
	b.poll(t, battery, "e.318.1.1.1.4.1.1.0|2|7")
	b.Load(battery)
	expectUnread(t, b, time.Minute, "apc", "was bad, and is now unknown")
}

func TestPullingAFailedSupplyDoesNotEndItsAlert(t *testing.T) {
	b := newBench(t, kindtest.Device{})
	for _, step := range []struct {
		state int
		want  float64
	}{{5, none}, {6, 2}, {5, 2}, {5, 2}, {1, 0}} {
		r := b.poll(t, fmt.Sprintf("e.9.9.13.1.5.1.3.2|2|%d", step.state))
		expect(t, r, map[string]float64{"component_failing Power supply 2": step.want})
	}
}

// enumeration is one that a built-in profile or a reader reads, as its MIB defines it.
type enumeration struct {
	// other makes the profile fit, and line has a %d for the value.
	other, line string
	first, last int
	// quiet are the values that raise no alert.
	quiet []int
}

const (
	upsMIB     = "m.33.1.2.4.0|2|100"
	apc        = "e.318.1.1.1.2.2.1.0|66|100"
	cyberPower = "e.3808.1.1.1.2.2.1.0|66|100"
	eaton      = "e.534.1.2.4.0|2|100"
	synology   = "e.6574.1.5.1.0|4|DS1"
	mikroTik   = "m.1.2.0|6|1.3.6.1.4.1.14988.1"
	apcPDU     = "e.318.1.1.12.1.5.0|4|AP8641"
)

var enumerations = []enumeration{
	{upsMIB, "m.33.1.2.1.0|2|%d", 1, 4, []int{2}},
	{upsMIB, "m.33.1.4.1.0|2|%d", 1, 7, []int{3, 6, 7}},
	{upsMIB, "m.33.1.7.3.0|2|%d", 1, 6, []int{1, 4, 5, 6}},
	{upsMIB, "m.33.1.6.2.1.2.1|6|1.3.6.1.2.1.33.1.6.3.%d", 1, 24, []int{24}},
	{upsMIB, "m.33.1.6.1.0|66|%d", 0, 0, []int{0}},
	{apc, "e.318.1.1.1.2.1.1.0|2|%d", 1, 5, []int{2}},
	{apc, "e.318.1.1.1.2.2.4.0|2|%d", 1, 2, []int{1}},
	{apc, "e.318.1.1.1.4.1.1.0|2|%d", 1, 28, []int{2, 4, 12, 13, 14, 15, 18, 20, 28}},
	{apc, "e.318.1.1.1.7.2.3.0|2|%d", 1, 4, []int{1, 3, 4}},
	{apc, "e.318.1.1.1.8.1.0|2|%d", 1, 2, []int{1}},
	{cyberPower, "e.3808.1.1.1.2.1.1.0|2|%d", 1, 4, []int{2}},
	{cyberPower, "e.3808.1.1.1.2.2.5.0|2|%d", 1, 2, []int{1}},
	{cyberPower, "e.3808.1.1.1.4.1.1.0|2|%d", 1, 11, []int{2, 4, 8, 10}},
	{cyberPower, "e.3808.1.1.1.7.2.3.0|2|%d", 1, 4, []int{1, 3, 4}},
	{cyberPower, "e.3808.1.1.1.10.1.0|2|%d", 1, 3, []int{1}},
	{eaton, "e.534.1.4.5.0|2|%d", 1, 12, []int{3, 6, 7, 8, 9, 10, 12}},
	{eaton, "e.534.1.7.2.1.2.1|6|1.3.6.1.4.1.534.1.7.%d", 3, 51, []int{5, 6, 17, 28}},
	{eaton, "e.534.1.8.2.0|2|%d", 1, 7, []int{1, 2, 4, 5, 6, 7}},
	{eaton, "e.705.1.5.9.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.5.10.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.5.11.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.5.14.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.5.15.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.7.3.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.7.4.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.7.7.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.7.10.0|2|%d", 1, 2, []int{2}},
	{eaton, "e.705.1.7.11.0|2|%d", 1, 2, []int{2}},
	{"", "e.1991.1.1.1.2.1.1.3.1|2|%d", 1, 3, []int{1, 2}},
	{"", "e.1991.1.1.1.3.1.1.3.1|2|%d", 1, 3, []int{1, 2}},
	{"", "e.9.9.13.1.3.1.6.1|2|%d", 1, 6, []int{1, 5}},
	{"", "e.9.9.13.1.4.1.3.1|2|%d", 1, 6, []int{1, 5}},
	{"", "e.9.9.13.1.5.1.3.1|2|%d", 1, 6, []int{1, 5}},
	{"m.1.2.0|6|1.3.6.1.4.1.11.2.3.7.11.1", "e.11.2.14.11.1.2.6.1.4.1|2|%d", 1, 5, []int{4, 5}},
	{"", "m.105.1.3.1.1.3.1|2|%d", 1, 3, []int{1, 2}},
	{sensor(1, "Inlet", 8, 9, 0, 20, 1), "m.99.1.1.1.5.1|2|%d", 1, 3, []int{1, 2}},
	{"m.47.1.1.1.1.7.1|4|Inlet\ne.9.9.91.1.1.1.1.1.1|2|8", "e.9.9.91.1.1.1.1.5.1|2|%d", 1, 3, []int{1, 2}},
	{"", "e.24681.1.2.11.1.4.1|2|%d", -9, 0, []int{-5, 0}},
	{"", "e.24681.1.4.1.1.1.1.5.2.1.5.1|2|%d", -1, 2, []int{0}},
	{"", "e.24681.1.4.1.1.1.1.2.2.1.4.1|2|%d", -1, 0, []int{0}},
	{"", "e.24681.1.4.1.1.1.1.3.2.1.4.1|2|%d", -1, 0, []int{0}},
	{synology, "e.6574.1.1.0|2|%d", 1, 2, []int{1}},
	{synology, "e.6574.1.3.0|2|%d", 1, 2, []int{1}},
	{synology, "e.6574.1.4.1.0|2|%d", 1, 2, []int{1}},
	{synology, "e.6574.1.4.2.0|2|%d", 1, 2, []int{1}},
	{synology, "e.6574.2.1.1.5.0|2|%d", 1, 6, []int{1, 2, 3}},
	{synology, "e.6574.2.1.1.13.1|2|%d", 1, 4, []int{1}},
	{synology, "e.6574.3.1.1.3.1|2|%d", 1, 21, []int{1, 3, 4, 5, 6, 7, 8, 9, 10, 13, 14, 15, 16, 17, 18, 19, 20}},
	{mikroTik, "e.14988.1.1.3.15.0|2|%d", 0, 1, []int{1}},
	{mikroTik, "e.14988.1.1.3.16.0|2|%d", 0, 1, []int{1}},
	{mikroTik + "\ne.14988.1.1.3.100.1.2.7401|4|psu1-state\ne.14988.1.1.3.100.1.4.7401|2|6", "e.14988.1.1.3.100.1.3.7401|2|%d", 0, 1, []int{0}},
	{"e.12356.101.4.1.3.0|66|1", "e.12356.101.4.3.2.1.4.1|2|%d", 0, 1, []int{0}},
	{"m.1.1.0|4|pfSense fw 2.7.2-RELEASE", "e.12325.1.200.1.1.1.0|2|%d", 1, 2, []int{1}},
	{apcPDU, "e.318.1.1.12.2.3.1.1.3.1|2|%d", 1, 4, []int{1, 2}},
	{apcPDU, "e.318.1.1.12.4.1.1.0|2|%d", 1, 2, []int{1}},
	{apcPDU, "e.318.1.1.12.4.1.2.0|2|%d", 1, 3, []int{1, 3}},
	{apcPDU, "e.318.1.1.26.4.3.1.4.1|2|%d", 1, 5, []int{1, 2, 5}},
	{apcPDU, "e.318.1.1.26.4.3.1.13.1|2|%d", 1, 3, []int{1, 3}},
	{apcPDU, "e.318.1.1.26.4.3.1.14.1|2|%d", 1, 3, []int{1, 3}},
	{apcPDU, "e.318.1.1.26.6.3.1.4.1|2|%d", 1, 4, []int{1, 2}},
	{apcPDU, "e.318.1.1.26.8.3.1.4.1|2|%d", 1, 4, []int{1, 2}},
	{apcPDU, "e.318.1.1.26.10.2.2.1.9.1|2|%d", 1, 6, []int{1, 4}},
}

func TestOnlyTheHealthyValuesOfAnEnumerationAreQuiet(t *testing.T) {
	t.Parallel()
	for _, e := range enumerations {
		for value := e.first; value <= e.last+1; value++ {
			line := fmt.Sprintf(e.line, value)
			got := alarms(pollOnce(t, e.other, line))
			if (len(got) == 0) != slices.Contains(e.quiet, value) {
				t.Errorf("%s raises %v", line, got)
			}
			if value > e.last && (len(got) != 1 || !strings.Contains(got[0], strconv.Itoa(value))) {
				t.Errorf("%s is beyond its enumeration, and raises %v", line, got)
			}
		}
	}
}

func TestOnlyHealthyFlagsAndWordsAreQuiet(t *testing.T) {
	t.Parallel()
	for flag := 1; flag <= 65; flag++ {
		flags := []byte(strings.Repeat("0", 65))
		flags[flag-1] = '1'
		got := alarms(pollOnce(t, apc, "e.318.1.1.1.11.1.1.0|4|"+string(flags)))
		if (len(got) == 0) != slices.Contains([]int{4, 6, 7, 8, 10, 19, 29, 34, 51, 52, 57}, flag) {
			t.Errorf("APC's flag %d raises %v", flag, got)
		}
	}
	for bit := range 16 {
		if got := alarms(pollOnce(t, toner, fmt.Sprintf("m.25.3.5.1.2.1|4x|%04x", 0x8000>>bit))); len(got) != 1 {
			t.Errorf("the printer's error bit %d raises %v", bit, got)
		}
	}
	const volume = "Ready,Synchronizing (4%)|Rebuilding (4%),In degraded mode,Not active,Not ready,Read-only"
	for oid, words := range map[string]string{
		"e.24681.1.2.11.1.7.1": "GOOD,Normal,--|Warning,Abnormal,Error,Worn",
		"e.55062.1.10.2.1.7.1": "Good,Normal,Ready|Warning,Abnormal,Error,Worn",
		"e.24681.1.2.17.1.6.1": volume,
		"e.55062.2.10.5.1.4.1": volume,
		"e.5127.1.1.1.6.1.8.0": "fan0: running ,fan0: running fan1: running|fan0: stopped,fan0: running fan1: stopped",
	} {
		healthy, others, _ := strings.Cut(words, "|")
		for word := range strings.SplitSeq(healthy+","+others, ",") {
			got := alarms(pollOnce(t, oid+"|4|"+word))
			if (len(got) == 0) != slices.Contains(strings.Split(healthy, ","), word) {
				t.Errorf("%q in %s raises %v", word, oid, got)
			}
		}
	}
}

func TestEveryBuiltInMapIsStrictAndTested(t *testing.T) {
	for _, p := range parsedBuiltIns() {
		var oids []string
		for _, m := range p.Metrics {
			if m.Map != nil {
				oids = append(oids, m.OID)
			}
		}
		for _, c := range p.Components {
			if len(c.Map) > 0 {
				oids = append(oids, c.OID)
			}
		}
		if len(oids) > 0 && !p.Strict {
			t.Errorf("%s lets a value pass that its maps lack", p.Name)
		}
		for _, s := range p.States {
			oids = append(oids, s.OID)
		}
		for _, oid := range oids {
			short := strings.NewReplacer(".1.3.6.1.2.1.", "m.", ".1.3.6.1.4.1.", "e.").Replace(oid)
			ofWords := p.Wildcard || short == "e.24681.1.2.11.1.7" || short == "e.24681.1.2.17.1.6"
			if !ofWords && !slices.ContainsFunc(enumerations, func(e enumeration) bool { return strings.HasPrefix(e.line, short) }) {
				t.Errorf("%s reads %s, which the list of enumerations lacks", p.Name, short)
			}
		}
	}
}

func TestAUsersProfileIsStrictOnlyIfItSaysSo(t *testing.T) {
	const released = `
metrics: [{metric: warren_battery_low, oid: 1.3.6.1.4.1.99999.1.0, map: {1: 0, 2: 1}}]
components: [{kind: fan, oid: 1.3.6.1.4.1.99999.2.0, map: {1: ok, 2: failed}}]
`
	for text, want := range map[string]string{
		released:                  "",
		released + "strict: true": "device_problem Fan: state 8 is not known to be healthy=1, device_problem battery status 7 is not known to be healthy=1",
		"states: [{oid: 1.3.6.1.4.1.99999.3, name: 'Door {index}', healthy: Shut, critical: {open: is open}}]": "device_problem Door 2: is open=2, device_problem Door 3: state ajar is not known to be healthy=1",
	} {
		own := kindtest.Device{Profiles: []*agentlessv1.Profile{{Name: "own", Text: []byte(text)}}}
		r := newBench(t, own, "e.99999.1.0|2|7\ne.99999.2.0|2|8\ne.99999.3.1|4|shut\ne.99999.3.2|4|OPEN\ne.99999.3.3|4|ajar").poll(t)
		if got := strings.Join(alarms(r), ", "); got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestEatonsSelfTestIsNoOutageWhileTheMainsIsThere(t *testing.T) {
	for _, c := range []struct {
		test, inputVolts int
		want             float64
	}{{4, 230, 0}, {4, 0, 1}, {2, 230, 1}} {
		recording := fmt.Sprintf("e.534.1.4.5.0|2|5\ne.534.1.4.4.1.2.1|2|230\ne.534.1.8.2.0|2|%d\ne.534.1.3.4.1.2.1|2|%d", c.test, c.inputVolts)
		expect(t, pollOnce(t, eaton, recording), map[string]float64{"on_battery": c.want})
	}
}
