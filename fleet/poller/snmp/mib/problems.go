package mib

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/profile"
	"warren/fleet/series"
)

// maxProblems bounds those of one device.
const maxProblems = 100

// problem is a state that is not known to be healthy.
type problem struct {
	profile  string
	severity kind.Severity
	text     string
	// unlisted says that the profile does not know what the value means.
	unlisted bool
}

func (p *Poll) addProblem(severity kind.Severity, text string) {
	p.problems = append(p.problems, problem{profile: p.profile, severity: severity, text: text})
}

// addUnlisted reports a value that a profile does not list. what names the enumeration.
func (p *Poll) addUnlisted(what, value string) {
	p.problems = append(p.problems, problem{profile: p.profile, severity: kind.Warning, text: kind.Unlisted(what, value), unlisted: true})
}

func (p *Poll) hasProblem(prefix string) bool {
	return slices.ContainsFunc(p.problems, func(each problem) bool { return strings.HasPrefix(each.text, prefix) })
}

// addStates begins the text of a problem with the name of its row, where the entry is a column.
func (p *Poll) addStates(a answers, s profile.State) {
	answered := false
	a.each(s.Entry, "", func(name, value string, row *client.Row) {
		answered = true
		prefix, what := "", name
		if row != nil {
			prefix = name + ": "
			what = prefix + "state"
		}
		meaning, listed := s.Problems[strings.ToLower(value)]
		p.judge(p.profile, name+" "+s.OID[1:], listed, meaning.Severity != 0)
		switch {
		case meaning.Severity != 0:
			p.addProblem(meaning.Severity, prefix+cmp.Or(meaning.Text, value))
		case !listed && value != "":
			p.addUnlisted(what, value)
		}
	})
	if !answered {
		p.judge(p.profile, a.text(s.Name, nil)+" "+s.OID[1:], false, false)
	}
}

// enumerationOf names what the map of a metric reads. name is that of the series.
func enumerationOf(m profile.Metric, name string) string {
	switch {
	case m.Metric == series.OnBattery:
		return "output status"
	case m.Metric == series.BatteryLow, m.Metric == series.BatteryBad:
		return "battery status"
	case m.Label != "":
		return name + ": state"
	}
	return m.Metric + ": state"
}

func (p *Poll) finishProblems() {
	var texts []string
	for _, each := range p.problems {
		text := kind.Text(each.text)
		if !slices.Contains(texts, text) {
			if len(texts) == maxProblems {
				p.reading.Omitted["problem"]++
				continue
			}
			texts = append(texts, text)
		}
		p.reading.Problem(each.severity, text)
	}
	for _, text := range texts {
		p.addFault(text)
	}
	if faults := p.equipment.GetFaults(); len(faults) > 0 {
		p.reading.Found("It reports: %s.", strings.Join(faults, ", "))
	}
}

// addFault adds to what the inventory lists, and raises no alert by itself.
func (p *Poll) addFault(fault string) {
	if !slices.Contains(p.equipment.GetFaults(), fault) {
		p.equipment.Faults = append(p.equipment.Faults, fault)
	}
}

// judge notes whether a component, flag or state is bad. One that was bad and is now unknown has
// not recovered, so the profile counts as unread, which keeps the alert.
func (p *Poll) judge(section, what string, known, bad bool) {
	switch {
	case !known && p.alarms[what]:
		p.Unread(section, fmt.Errorf("%s was bad, and is now unknown", what))
	case bad && len(p.alarms) < client.MaxRows:
		p.alarms[what] = true
	case !bad:
		delete(p.alarms, what)
	}
}
