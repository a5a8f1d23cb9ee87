package inventory

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
	"warren/fleet/series"
)

// state is the part of a collector that is saved across restarts.
type state struct {
	// Readings maps each section to its last reading. After a restart the saved readings are used
	// until their sections are read again, so that a restart ends no alert.
	Readings map[string]reading `json:"readings"`
	// Facts maps a category, and then a subject, to the fact's value. A category that has never
	// been read is absent.
	Facts map[string]map[string]string `json:"facts"`
	// These maps record, by subject, when an admin or a listener appeared, and when a listener
	// closed.
	NewAdmins       map[string]time.Time `json:"new_admins"`
	NewListeners    map[string]time.Time `json:"new_listeners"`
	ClosedListeners map[string]time.Time `json:"closed_listeners"`
	// MetricsLastSeen maps a section, and then a metric, to the last time that the section had a
	// gauge for that metric.
	MetricsLastSeen map[string]map[string]time.Time `json:"given"`
	// ListsFetched is the last known fetch time of the package lists.
	ListsFetched time.Time `json:"lists_fetched,omitzero"`
	// Logins is the state of the review of the login log.
	Logins authlog.History `json:"logins,omitzero"`
	// Incidents are the recent suspicious logins and new SSH keys that raise alerts, the oldest
	// first.
	Incidents []gauge `json:"incidents,omitempty"`

	// hasNewIncident is true if an incident has not been announced yet.
	hasNewIncident bool
	// listenerChangedAt has the listeners whose opening or closing is not in Facts yet, with the
	// time at which the change was first seen.
	listenerChangedAt map[string]time.Time
}

const (
	// recentPeriod is how long an admin, a listener, an incident or a similar finding counts as
	// recent.
	recentPeriod = 24 * time.Hour
	// A port must stay open for minOpenTime, or closed for minClosedTime, before that is an event.
	// So restarts and reboots cause none. A port that reopens within listenerMemory does not count
	// as new.
	minOpenTime    = 30 * time.Second
	minClosedTime  = 10 * time.Minute
	listenerMemory = 30 * 24 * time.Hour
)

// decodeState parses a saved state, and initialises its maps. Damaged data gives an empty state.
func decodeState(data []byte) state {
	var s state
	if json.Unmarshal(data, &s) != nil {
		s = state{}
	}
	return state{
		Readings: orEmpty(s.Readings), Facts: orEmpty(s.Facts), MetricsLastSeen: orEmpty(s.MetricsLastSeen), ListsFetched: s.ListsFetched,
		NewAdmins: orEmpty(s.NewAdmins), NewListeners: orEmpty(s.NewListeners), ClosedListeners: orEmpty(s.ClosedListeners),
		Logins: s.Logins, Incidents: s.Incidents,
	}
}

func orEmpty[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

// updateFacts replaces the facts of one category, and returns the events for the changes. The first
// facts of a category cause no events.
func (s *state) updateFacts(f factSet, now time.Time) []*fleetv1.Event {
	before, known := s.Facts[f.category]
	s.Facts[f.category] = f.values
	if !known {
		return nil
	}

	if f.category == "listener" {
		s.debounceListeners(before, f.values, now)
	}
	maps.DeleteFunc(s.ClosedListeners, func(_ string, t time.Time) bool { return now.Sub(t) > listenerMemory })

	events := slices.DeleteFunc(diffFacts(f.category, before, f.values), func(e *fleetv1.Event) bool { return f.suppressEvent[e.GetSubject()] })
	for _, e := range events {
		subject := e.GetSubject()
		switch e.GetKind() {
		case "firewall_rules.changed":
			e.Difference = f.difference
		case "ssh_key.added":
			s.addIncident(series.SSHKeyNew, subject, now)
		case "ssh_key.removed":
			s.removeIncident(series.SSHKeyNew, subject)
		case "admin.added":
			s.NewAdmins[subject] = now
		case "admin.removed":
			delete(s.NewAdmins, subject)
		case "listener.added":
			if _, wasOpenBefore := s.ClosedListeners[subject]; !wasOpenBefore {
				s.NewListeners[subject] = now
			}
		case "listener.removed":
			delete(s.NewListeners, subject)
			if len(s.ClosedListeners) < maxListLength {
				s.ClosedListeners[subject] = now
			}
		}
	}
	return events
}

// debounceListeners edits after to undo the openings and closings of ports that have not lasted
// long enough yet. Both maps have a listener's program by its subject.
func (s *state) debounceListeners(before, after map[string]string, now time.Time) {
	changedAt := map[string]time.Time{}
	// hasLasted also remembers the start of a change that has not lasted yet.
	hasLasted := func(subject string, d time.Duration) bool {
		since, ok := s.listenerChangedAt[subject]
		if !ok {
			since = now
		}
		if now.Sub(since) >= d {
			return true
		}
		changedAt[subject] = since
		return false
	}

	for subject, program := range after {
		oldProgram, wasOpen := before[subject]
		switch {
		case !wasOpen && !hasLasted(subject, minOpenTime):
			delete(after, subject)
		case wasOpen && (oldProgram == "" || program == ""):
			// An unknown program does not count as a change of program.
			after[subject] = oldProgram
		}
	}
	for subject, program := range before {
		if _, isOpen := after[subject]; !isOpen && !hasLasted(subject, minClosedTime) {
			after[subject] = program
		}
	}

	s.listenerChangedAt = changedAt
}

// inventoryPart is one source's share of an inventory. In JSON it is encoded as its protobuf bytes.
type inventoryPart struct{ *fleetv1.Inventory }

func (p inventoryPart) MarshalJSON() ([]byte, error) {
	data, err := proto.Marshal(p.Inventory)
	if err != nil {
		return nil, err
	}
	return json.Marshal(data)
}

func (p *inventoryPart) UnmarshalJSON(text []byte) error {
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	p.Inventory = &fleetv1.Inventory{}
	return proto.Unmarshal(data, p.Inventory)
}
