package mib

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/profile"
)

// maxProblems bounds the problems of one device.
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

// hasProblem reports whether the text of some problem begins with prefix.
func (p *Poll) hasProblem(prefix string) bool {
	return slices.ContainsFunc(p.problems, func(found problem) bool { return strings.HasPrefix(found.text, prefix) })
}

// addStates adds a problem for each value of a state that is not listed as healthy. If the entry is
// a column, the problem's text begins with the name of the row.
func (p *Poll) addStates(a answers, s profile.State) {
	answered := false
	a.eachValue(s.Entry, "", func(name, value string, row *client.Row) {
		answered = true
		prefix := ""
		what := name
		if row != nil {
			prefix = name + ": "
			what = prefix + "state"
		}
		meaning, listed := s.Problems[strings.ToLower(value)]
		p.trackHealth(p.profile, name+" "+s.OID[1:], listed, meaning.Severity != 0)
		switch {
		case meaning.Severity != 0:
			p.addProblem(meaning.Severity, prefix+cmp.Or(meaning.Text, value))
		case !listed && value != "":
			p.addUnlisted(what, value)
		}
	})
	if !answered {
		p.trackHealth(p.profile, a.expand(s.Name, nil)+" "+s.OID[1:], false, false)
	}
}

// enumerationOf returns the name by which a problem calls the enumeration that a metric's map
// translates. name is the value of the series' label.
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

// finishProblems adds the collected problems to the reading, and lists them in the inventory.
func (p *Poll) finishProblems() {
	var texts []string
	for _, found := range p.problems {
		text := kind.Text(found.text)
		if !slices.Contains(texts, text) {
			if len(texts) == maxProblems {
				p.reading.Omitted["problem"]++
				continue
			}
			texts = append(texts, text)
		}
		p.reading.Problem(found.severity, text)
	}
	for _, text := range texts {
		p.addFault(text)
	}
	if faults := p.equipment.GetFaults(); len(faults) > 0 {
		p.reading.Found("It reports: %s.", strings.Join(faults, ", "))
	}
}

// addFault adds a fault to the inventory's list. That alone raises no alert.
func (p *Poll) addFault(fault string) {
	if !slices.Contains(p.equipment.GetFaults(), fault) {
		p.equipment.Faults = append(p.equipment.Faults, fault)
	}
}

// trackHealth records whether a component, flag or state is bad. If it was bad and is now unknown,
// it has not recovered, so the section is marked as unread, which keeps the alert.
func (p *Poll) trackHealth(section, what string, known, bad bool) {
	switch {
	case !known && p.knownBad[what]:
		p.Unread(section, fmt.Errorf("%s was bad, and is now unknown", what))
	case bad && len(p.knownBad) < client.MaxRows:
		p.knownBad[what] = true
	case !bad:
		delete(p.knownBad, what)
	}
}
