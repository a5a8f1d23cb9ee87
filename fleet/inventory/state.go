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

// state is what a collector remembers across restarts.
type state struct {
	// Readings are by section. They stand in until it is read again, so that a
	// restart ends no alert.
	Readings map[string]reading `json:"readings"`
	// Facts are by noun, then subject. A noun that was never read is absent.
	Facts map[string]map[string]string `json:"facts"`
	// When admins and listeners appeared, and when listeners closed.
	NewAdmins       map[string]time.Time `json:"new_admins"`
	NewListeners    map[string]time.Time `json:"new_listeners"`
	ClosedListeners map[string]time.Time `json:"closed_listeners"`
	// Given is when each section last gave each metric.
	Given map[string]map[string]time.Time `json:"given"`
	// ListsFetched is the last known time of the package lists.
	ListsFetched time.Time `json:"lists_fetched,omitzero"`
	// Logins is what the log of logins has told so far.
	Logins authlog.History `json:"logins,omitzero"`
	// Incidents are the recent logins and keys that alert, the oldest first.
	Incidents []gauge `json:"incidents,omitempty"`

	// hasNewIncident tells that an incident has not been announced yet.
	hasNewIncident bool
	// unsettled is since when listeners have differed from Facts.
	unsettled map[string]time.Time
}

const (
	// newFor is how long an admin or a listener counts as new.
	newFor = 24 * time.Hour
	// A port has to be open for openFor and closed for closedFor before that is an
	// event, which keeps restarts and reboots quiet. One that returns within
	// familiarFor is not new.
	openFor     = 30 * time.Second
	closedFor   = 10 * time.Minute
	familiarFor = 30 * 24 * time.Hour
)

// decodeState returns an empty state for damaged data.
func decodeState(data []byte) state {
	var s state
	if json.Unmarshal(data, &s) != nil {
		s = state{}
	}
	return state{
		Readings: orEmpty(s.Readings), Facts: orEmpty(s.Facts), Given: orEmpty(s.Given), ListsFetched: s.ListsFetched,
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

// observe replaces the facts of one noun and tells what has changed.
func (s *state) observe(f facts, now time.Time) []*fleetv1.Event {
	before, known := s.Facts[f.noun]
	s.Facts[f.noun] = f.values
	if !known {
		return nil
	}
	if f.noun == "listener" {
		s.settle(before, f.values, now)
	}
	maps.DeleteFunc(s.ClosedListeners, func(_ string, t time.Time) bool { return now.Sub(t) > familiarFor })
	events := slices.DeleteFunc(compare(f.noun, before, f.values), func(e *fleetv1.Event) bool { return f.firstRead[e.GetSubject()] })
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
			if _, familiar := s.ClosedListeners[subject]; !familiar {
				s.NewListeners[subject] = now
			}
		case "listener.removed":
			delete(s.NewListeners, subject)
			if len(s.ClosedListeners) < maxList {
				s.ClosedListeners[subject] = now
			}
		}
	}
	return events
}

// settle undoes in after the changes to listeners that have not lasted yet.
func (s *state) settle(before, after map[string]string, now time.Time) {
	unsettled := map[string]time.Time{}
	lasted := func(subject string, d time.Duration) bool {
		since, ok := s.unsettled[subject]
		if !ok {
			since = now
		}
		if now.Sub(since) >= d {
			return true
		}
		unsettled[subject] = since
		return false
	}
	for subject, program := range after {
		was, known := before[subject]
		switch {
		case !known && !lasted(subject, openFor):
			delete(after, subject)
		case known && (was == "" || program == ""): // an unknown program is no other program
			after[subject] = was
		}
	}
	for subject, program := range before {
		if _, open := after[subject]; !open && !lasted(subject, closedFor) {
			after[subject] = program
		}
	}
	s.unsettled = unsettled
}

// part is one source's share of an inventory. In JSON it is its protobuf bytes.
type part struct{ *fleetv1.Inventory }

func (p part) MarshalJSON() ([]byte, error) {
	data, err := proto.Marshal(p.Inventory)
	if err != nil {
		return nil, err
	}
	return json.Marshal(data)
}

func (p *part) UnmarshalJSON(text []byte) error {
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	p.Inventory = &fleetv1.Inventory{}
	return proto.Unmarshal(data, p.Inventory)
}
