package alert

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"warren/programs/telemetry/alert/rule"
)

const (
	clockOff = "ClockOff"
	// sameOffset is how far apart, in seconds, clocks may be and still agree.
	sameOffset = 60
)

// blameOwnClock replaces the matches of ClockOff with one about this controller, if more than
// crowdSize machines, and most of those that are online, agree on another time than it has.
// Machines that disagree with those keep their own.
func (m *mesh) blameOwnClock(matches []rule.Match) []rule.Match {
	self := m.Machine(m.GetSelf())
	if len(matches) <= crowdSize || self == nil {
		return matches
	}
	median := slices.SortedFunc(slices.Values(matches), func(a, b rule.Match) int { return cmp.Compare(a.Value, b.Value) })[len(matches)/2]
	rest := slices.DeleteFunc(slices.Clone(matches), func(match rule.Match) bool { return math.Abs(match.Value-median.Value) <= sameOffset })
	agreeing := len(matches) - len(rest)
	reporting := 0
	for _, machine := range m.GetMachines() {
		if online(machine) && !machine.GetPrivate() {
			reporting++
		}
	}
	if agreeing <= crowdSize || 2*agreeing <= reporting {
		return matches
	}
	own := rule.Match{Series: labels.FromStrings("node", self.GetId()), Value: median.Value, Labels: maps.Clone(median.Labels)}
	maps.DeleteFunc(own.Labels, func(name, _ string) bool { return ofMachine(name) })
	own.Labels["node"], own.Labels["device"] = self.GetId(), self.GetName()
	own.Annotations = map[string]string{
		"summary": fmt.Sprintf("The clock of %s differs from that of most machines by %s", self.GetName(), time.Duration(min(median.Value, math.MaxInt32))*time.Second),
		"action":  "Check time synchronisation on this controller.",
	}
	return append(rest, own)
}
