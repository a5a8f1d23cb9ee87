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
	clockOffRule = "ClockOff"
	// clockToleranceSeconds is how far apart two clocks may be and still count as agreeing.
	clockToleranceSeconds = 60
)

// blameOwnClock takes the matches of the rule ClockOff and checks whether this controller's own
// clock is the wrong one. That is the case if more than maxUngrouped machines, and more than half
// of the online machines, have about the same offset. Their matches are then replaced by one match
// about this controller. Machines with a different offset keep their matches.
func (m *meshView) blameOwnClock(matches []rule.Match) []rule.Match {
	self := m.Machine(m.GetSelf())
	if len(matches) <= maxUngrouped || self == nil {
		return matches
	}

	// The value of a match is the machine's clock offset in seconds. The machines near the median
	// offset agree with each other.
	median := slices.SortedFunc(slices.Values(matches), func(a, b rule.Match) int { return cmp.Compare(a.Value, b.Value) })[len(matches)/2]
	disagreeing := slices.DeleteFunc(slices.Clone(matches), func(match rule.Match) bool { return math.Abs(match.Value-median.Value) <= clockToleranceSeconds })
	agreeing := len(matches) - len(disagreeing)
	onlineCount := 0
	for _, machine := range m.GetMachines() {
		if isOnline(machine) && !machine.GetPrivate() {
			onlineCount++
		}
	}
	if agreeing <= maxUngrouped || 2*agreeing <= onlineCount {
		return matches
	}

	selfMatch := rule.Match{Series: labels.FromStrings("node", self.GetId()), Value: median.Value, Labels: maps.Clone(median.Labels)}
	maps.DeleteFunc(selfMatch.Labels, func(name, _ string) bool { return isMachineLabel(name) })
	selfMatch.Labels["node"], selfMatch.Labels["device"] = self.GetId(), self.GetName()
	selfMatch.Annotations = map[string]string{
		"summary": fmt.Sprintf("The clock of %s differs from that of most machines by %s", self.GetName(), time.Duration(min(median.Value, math.MaxInt32))*time.Second),
		"action":  "Check time synchronisation on this controller.",
	}
	return append(disagreeing, selfMatch)
}
