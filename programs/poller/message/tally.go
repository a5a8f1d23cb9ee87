package message

import (
	"fmt"
	"time"

	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

const (
	// windowMinutes is how long a message counts.
	windowMinutes = 15
	// A device may send eventsAtOnce messages, and then eventsPerSecond. Traps, syslog lines and
	// messages that alert each have such an allowance, so that a flood of one loses none of the others.
	eventsAtOnce    = 200
	eventsPerSecond = 2
	// floodOver is the silence after which a flood has ended.
	floodOver = 3 * time.Second
)

// category is a value of the label "kind" of warren_messages. The first four are severities.
type category int

const (
	critical category = iota
	failure
	warning
	info
	match // the message matches one of the source's patterns
	// refused are traps that are malformed, or lack the source's credentials.
	refused
	numCategories
)

func (c category) String() string {
	return [...]string{"critical", "error", "warning", "info", "match", "refused"}[c]
}

// message is a trap or a syslog line, in the device's own words.
type message struct {
	kind, subject, text string
	severity            category
}

// tally holds what a device has sent lately: the counts, and the events that wait to be reported.
type tally struct {
	device string
	// minutes has the counts of each minute of the window, the oldest first.
	minutes []minute
	limits  map[string]*rate.Limiter // by allowance: "trap", "syslog" or "alert"
	events  []*fleetv1.Event

	// These describe the messages that a flood has kept from becoming events.
	dropped             int
	droppedKind         string
	firstDrop, lastDrop time.Time

	// These describe the last report.
	reported   [numCategories]int
	reportedAt time.Time
}

type minute struct {
	start  time.Time
	counts [numCategories]int
}

func (t *tally) count(c category, now time.Time) {
	if len(t.minutes) == 0 || now.Sub(t.minutes[len(t.minutes)-1].start) >= time.Minute {
		t.minutes = append(t.minutes, minute{start: now})
	}
	t.minutes[len(t.minutes)-1].counts[c]++
}

// add counts a message, and returns whether it has become an event. matches says that it matches
// one of the source's patterns.
func (t *tally) add(m message, matches bool, now time.Time) bool {
	allowance := m.kind
	t.count(m.severity, now)
	if matches {
		t.count(match, now)
	}
	if matches || m.severity == critical {
		allowance = "alert"
	}
	if t.limits == nil {
		t.limits = map[string]*rate.Limiter{}
	}
	if t.limits[allowance] == nil {
		t.limits[allowance] = rate.NewLimiter(eventsPerSecond, eventsAtOnce)
	}
	// The bound on waiting events matters while nobody takes the reports.
	if !t.limits[allowance].AllowN(now, 1) || len(t.events) >= 5*eventsAtOnce {
		t.dropped++
		if t.dropped == 1 {
			t.firstDrop = now
		}
		t.droppedKind = m.kind
		t.lastDrop = now
		return false
	}
	t.events = append(t.events, &fleetv1.Event{Kind: m.kind, Subject: kind.Text(m.subject), Summary: kind.Text(m.text), Severity: m.severity.String()})
	return true
}

// takeReport returns a poll with the waiting events and the counts. It returns nil if nothing has
// changed and the last report is less than a minute old.
func (t *tally) takeReport(now time.Time) *agentlessv1.Poll {
	if t.dropped > 0 && (now.Sub(t.lastDrop) >= floodOver || now.Sub(t.firstDrop) >= windowMinutes*time.Minute) {
		t.events = append(t.events, &fleetv1.Event{
			Kind: t.droppedKind, Subject: "flood", Severity: warning.String(),
			Summary: fmt.Sprintf("messages dropped: %d, because the device sent more than %d a second", t.dropped, eventsPerSecond),
		})
		t.dropped = 0
	}
	for len(t.minutes) > 0 && now.Sub(t.minutes[0].start) >= windowMinutes*time.Minute {
		t.minutes = t.minutes[1:]
	}
	var sums [numCategories]int
	for _, m := range t.minutes {
		for c, n := range m.counts {
			sums[c] += n
		}
	}
	if len(t.events) == 0 && sums == t.reported && now.Sub(t.reportedAt) < time.Minute {
		return nil
	}
	p := &agentlessv1.Poll{Device: t.device, Events: t.events}
	for c, n := range sums {
		p.Series = append(p.Series, &agentlessv1.Series{Name: series.Messages, Labels: []string{"kind", category(c).String()}, Value: float64(n)})
	}
	t.events = nil
	t.reported = sums
	t.reportedAt = now
	return p
}

// idle reports, after takeReport, whether all counts have been reported as 0.
func (t *tally) idle() bool { return len(t.minutes) == 0 && t.dropped == 0 }
