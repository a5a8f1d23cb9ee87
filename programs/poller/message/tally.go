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
	// windowMinutes is how long a message stays in the counts.
	windowMinutes = 15
	// A device may cause eventBurst events at once, and then eventsPerSecond. Traps, syslog lines
	// and messages that raise an alert each have their own rate limiter, so that a flood of one
	// sort does not drop the others.
	eventBurst      = 200
	eventsPerSecond = 2
	// floodEndDelay is how long after the last dropped message a flood counts as ended.
	floodEndDelay = 3 * time.Second
)

// category is a value of the label "kind" of warren_messages. The first four are severities.
type category int

const (
	critical category = iota
	failure
	warning
	info
	matched // the message matches one of the source's patterns
	// refused counts the traps that are malformed or lack the source's credentials.
	refused
	numCategories
)

func (c category) String() string {
	return [...]string{"critical", "error", "warning", "info", "match", "refused"}[c]
}

// message is a parsed trap or syslog line.
type message struct {
	// kind is "trap" or "syslog". subject is the trap's name or OID, or the program that logged the
	// line.
	kind, subject, text string
	severity            category
}

// tally holds the counts of a device's recent messages, and the events that wait to be reported.
type tally struct {
	deviceID string
	// minutes has the counts of each minute of the window, the oldest first.
	minutes  []minuteCounts
	limiters map[string]*rate.Limiter // keyed by "trap", "syslog" or "alert"
	events   []*fleetv1.Event

	// These fields describe the messages that did not become events because of a flood.
	dropped             int
	droppedKind         string
	firstDrop, lastDrop time.Time

	// These fields describe the last report.
	reportedCounts [numCategories]int
	reportedAt     time.Time
}

type minuteCounts struct {
	start  time.Time
	counts [numCategories]int
}

func (t *tally) incrementCount(c category, now time.Time) {
	if len(t.minutes) == 0 || now.Sub(t.minutes[len(t.minutes)-1].start) >= time.Minute {
		t.minutes = append(t.minutes, minuteCounts{start: now})
	}
	t.minutes[len(t.minutes)-1].counts[c]++
}

// addMessage counts a message, and queues an event for it unless the device is flooding. It reports
// whether it queued the event. matchesPattern is true if the message matches one of the source's
// patterns.
func (t *tally) addMessage(m message, matchesPattern bool, now time.Time) bool {
	limiterKey := m.kind
	t.incrementCount(m.severity, now)
	if matchesPattern {
		t.incrementCount(matched, now)
	}

	if matchesPattern || m.severity == critical {
		limiterKey = "alert"
	}
	if t.limiters == nil {
		t.limiters = map[string]*rate.Limiter{}
	}
	if t.limiters[limiterKey] == nil {
		t.limiters[limiterKey] = rate.NewLimiter(eventsPerSecond, eventBurst)
	}

	// The bound on waiting events applies while Config.Report is blocked.
	if !t.limiters[limiterKey].AllowN(now, 1) || len(t.events) >= 5*eventBurst {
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

// takeReport returns a poll with the counts and the waiting events. It returns nil if nothing has
// changed and the last report is less than a minute old.
func (t *tally) takeReport(now time.Time) *agentlessv1.Poll {
	// Report a flood once it has ended, or has lasted for a whole window.
	if t.dropped > 0 && (now.Sub(t.lastDrop) >= floodEndDelay || now.Sub(t.firstDrop) >= windowMinutes*time.Minute) {
		t.events = append(t.events, &fleetv1.Event{
			Kind: t.droppedKind, Subject: "flood", Severity: warning.String(),
			Summary: fmt.Sprintf("messages dropped: %d, because the device sent more than %d a second", t.dropped, eventsPerSecond),
		})
		t.dropped = 0
	}

	// Sum up the minutes that are still within the window.
	for len(t.minutes) > 0 && now.Sub(t.minutes[0].start) >= windowMinutes*time.Minute {
		t.minutes = t.minutes[1:]
	}
	var sums [numCategories]int
	for _, m := range t.minutes {
		for c, n := range m.counts {
			sums[c] += n
		}
	}
	if len(t.events) == 0 && sums == t.reportedCounts && now.Sub(t.reportedAt) < time.Minute {
		return nil
	}

	p := &agentlessv1.Poll{Device: t.deviceID, Events: t.events}
	for c, n := range sums {
		p.Series = append(p.Series, &agentlessv1.Series{Name: series.Messages, Labels: []string{"kind", category(c).String()}, Value: float64(n)})
	}

	t.events = nil
	t.reportedCounts = sums
	t.reportedAt = now
	return p
}

// isIdle reports whether the tally has nothing more to report. It is valid only right after
// takeReport, which has then reported all counts as 0.
func (t *tally) isIdle() bool { return len(t.minutes) == 0 && t.dropped == 0 }
