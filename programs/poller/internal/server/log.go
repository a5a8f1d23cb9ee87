package server

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

const (
	// FirstEntries is how many of a log's entries the first poll reports.
	FirstEntries = 5
	// MaxEntries bounds the entries of any later poll.
	MaxEntries = 100

	// countWindow is how long a new entry is counted in the metric series.Messages.
	countWindow = 15 * time.Minute
)

// Entry is an entry of a server's event log.
type Entry struct {
	// ID and Time come from the server. Controllers use them to recognise an entry that a second
	// poller reports again.
	ID, Time string
	// Severity is "critical", "warning" or "info".
	Severity, Text string
}

// Log reports the entries of one server's event log. The zero value is ready.
type Log struct {
	// ReadBefore means that the log has been read at least once, so that further entries are new.
	ReadBefore bool
	recent     []recentEntry
}

// recentEntry is an entry that arrived within countWindow.
type recentEntry struct {
	severity string
	at       time.Time
}

// Add adds the entries, which must be oldest first, to r as events. It also adds the number of
// recent entries for each severity. Call it after each successful reading of the log. The entries
// of the first reading are old, so they are not counted as recent.
func (l *Log) Add(r *kind.Reading, entries []Entry) {
	for _, e := range entries {
		if e.Time != "" {
			e.Text = kind.Text(e.Text) + " (logged " + e.Time + ")"
		}
		r.Events = append(r.Events, &fleetv1.Event{Kind: "log", Subject: kind.Text(e.ID), After: kind.Text(e.Time), Severity: e.Severity, Summary: kind.Text(e.Text)})
		if l.ReadBefore {
			l.recent = append(l.recent, recentEntry{e.Severity, time.Now()})
		}
	}
	l.ReadBefore = true

	l.recent = slices.DeleteFunc(l.recent, func(e recentEntry) bool { return time.Since(e.at) >= countWindow })
	counts := map[string]float64{}
	for _, e := range l.recent {
		counts[e.severity]++
	}
	for _, severity := range []string{"critical", "warning", "info"} {
		r.Add(series.Messages, counts[severity], "kind", severity)
	}
}
