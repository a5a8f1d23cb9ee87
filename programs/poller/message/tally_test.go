package message

import (
	"fmt"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
)

// countsOf says the series of a report that are not 0.
func countsOf(p *agentlessv1.Poll) string {
	var out []string
	for _, s := range p.GetSeries() {
		if s.GetValue() != 0 {
			out = append(out, fmt.Sprint(s.GetLabels()[1], "=", s.GetValue()))
		}
	}
	return strings.Join(out, " ")
}

func TestCountsAreRepeatedUntilTheyHaveBeenZero(t *testing.T) {
	var all tally
	start := time.Now()
	all.addMessage(message{kind: "trap", severity: critical}, true, start)
	var got []string
	for second := 0; second == 0 || !all.isIdle(); second++ {
		if p := all.takeReport(start.Add(time.Duration(second) * time.Second)); p != nil {
			got = append(got, countsOf(p))
			if second%60 != 0 || len(p.GetSeries()) != int(numCategories) {
				t.Errorf("after %d s: %v", second, p)
			}
		}
	}
	if want := strings.Repeat("critical=1 match=1,", windowMinutes); strings.Join(got, ",") != want {
		t.Errorf("reported %q", got)
	}
}

func TestAFloodIsOneEventAndHidesNothingElse(t *testing.T) {
	var all tally
	now := time.Now()
	for range 100_000 {
		all.addMessage(message{kind: "syslog", severity: info, text: "noise"}, false, now)
	}
	if !all.addMessage(message{kind: "syslog", severity: critical}, false, now) || !all.addMessage(message{kind: "trap", severity: info}, false, now) {
		t.Error("the flood has pushed out another kind of message")
	}
	if p := all.takeReport(now); len(p.GetEvents()) != eventBurst+2 || countsOf(p) != "critical=1 info=100001" {
		t.Errorf("%d events, and the counts %s", len(p.GetEvents()), countsOf(p))
	}
	if e := all.takeReport(now.Add(floodEndDelay)).GetEvents(); len(e) != 1 || !strings.Contains(e[0].GetSummary(), "dropped: 99800,") {
		t.Errorf("after the flood: %v", e)
	}
	if p := all.takeReport(now.Add(2 * floodEndDelay)); p != nil {
		t.Errorf("said again: %v", p)
	}
}
