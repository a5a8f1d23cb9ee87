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
	// unlisted means that the problem is a value whose meaning the profile does not know.
	unlisted bool
}

func (p *Poll) addProblem(severity kind.Severity, text string) {
	p.problems = append(p.problems, problem{profile: p.profileName, severity: severity, text: text})
}

// addUnlistedValue adds a problem for a value that a profile does not list. enumName names the
// enumeration that the value belongs to, such as "output status".
func (p *Poll) addUnlistedValue(enumName, value string) {
	p.problems = append(p.problems, problem{profile: p.profileName, severity: kind.Warning, text: kind.UnknownValueText(enumName, value), unlisted: true})
}

// hasProblem reports whether the text of some problem begins with prefix.
func (p *Poll) hasProblem(prefix string) bool {
	return slices.ContainsFunc(p.problems, func(prob problem) bool { return strings.HasPrefix(prob.text, prefix) })
}

// addStates adds a problem for each value of a state that is not listed as healthy. If the entry is
// a column, the problem's text begins with the name of the row.
func (p *Poll) addStates(a answers, s profile.State) {
	answered := false
	a.forEachValue(s.Entry, "", func(name, value string, row *client.Row) {
		answered = true
		prefix := ""
		enumName := name
		if row != nil {
			prefix = name + ": "
			enumName = prefix + "state"
		}

		meaning, listed := s.Problems[strings.ToLower(value)]
		p.trackHealth(p.profileName, name+" "+s.OID[1:], listed, meaning.Severity != 0)
		switch {
		case meaning.Severity != 0:
			p.addProblem(meaning.Severity, prefix+cmp.Or(meaning.Text, value))
		case !listed && value != "":
			p.addUnlistedValue(enumName, value)
		}
	})

	if !answered {
		p.trackHealth(p.profileName, a.expandText(s.Name, nil)+" "+s.OID[1:], false, false)
	}
}

// metricEnumName returns the name of the enumeration that a metric's map translates, for use in the
// text of a problem. labelValue is the value of the series' label.
func metricEnumName(m profile.Metric, labelValue string) string {
	switch {
	case m.Metric == series.OnBattery:
		return "output status"
	case m.Metric == series.BatteryLow, m.Metric == series.BatteryBad:
		return "battery status"
	case m.Label != "":
		return labelValue + ": state"
	}
	return m.Metric + ": state"
}

// finishProblems adds the collected problems to the reading, and lists them in the inventory.
func (p *Poll) finishProblems() {
	var texts []string
	for _, prob := range p.problems {
		text := kind.Text(prob.text)
		if !slices.Contains(texts, text) {
			if len(texts) == maxProblems {
				p.reading.Omitted["problem"]++
				continue
			}
			texts = append(texts, text)
		}
		p.reading.AddProblem(prob.severity, text)
	}

	for _, text := range texts {
		p.addFault(text)
	}
	if faults := p.equipment.GetFaults(); len(faults) > 0 {
		p.reading.AddFinding("It reports: %s.", strings.Join(faults, ", "))
	}
}

// addFault adds a fault to the inventory's list. That alone raises no alert.
func (p *Poll) addFault(fault string) {
	if !slices.Contains(p.equipment.GetFaults(), fault) {
		p.equipment.Faults = append(p.equipment.Faults, fault)
	}
}

// trackHealth records whether item, which names a component, flag or state, is bad. An item that
// was bad and is now unknown has not recovered, so trackHealth then marks the section as unread,
// which keeps the item's alert active.
func (p *Poll) trackHealth(section, item string, known, bad bool) {
	switch {
	case !known && p.knownBad[item]:
		p.MarkUnread(section, fmt.Errorf("%s was bad, and is now unknown", item))
	case bad && len(p.knownBad) < client.MaxRows:
		p.knownBad[item] = true
	case !bad:
		delete(p.knownBad, item)
	}
}
