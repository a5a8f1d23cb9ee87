package alert

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// The states of an alert.
//
//	the rule holds ──> pending ──"for" is over──> firing ──a fresh reading──> resolved
const (
	pending  = "pending"
	firing   = "firing"
	resolved = "resolved"
)

// Resolved alerts are listed for a day, or only briefly while there are very many.
const (
	keepResolved     = 24 * time.Hour
	manyResolved     = 5000
	keepManyResolved = 15 * time.Minute
)

// state is all that is known of alerts. Exported fields, here and below, are the
// format of the state file.
type state struct {
	Active   map[string]map[string]*instance // by rule key and id
	Outages  map[string]*outage              // by id
	Resolved map[string]*fleetv1.Alert       // by id
	// The alerts that a controller raises about itself.
	CutOff, StorageFailing *instance
	Overloaded             *instance `json:",omitzero"`
	PrimaryFailing         *instance `json:",omitzero"`

	reconnected time.Time // when CutOff last ended
	restored    bool      // it was read from a file, so this controller is not new
	changed     bool
	saved       time.Time
	saving      time.Duration // how long it took to encode
	// What the register's alerts were last judged by.
	digest      *fleetv1.RegisterDigest
	digestRules *ruleSet
}

// period is one occurrence of an alert.
type period struct {
	Since time.Time
	Fired time.Time `json:",omitzero"`
	// PreviousEnd is when the alert with this id last resolved, if that is known.
	PreviousEnd time.Time `json:",omitzero"`

	asked time.Time // when the other controllers were last asked for its onset
}

func (p period) firing() bool { return !p.Fired.IsZero() }

// begin starts an occurrence of the alert with an id.
func (s *state) begin(id string, since time.Time) period {
	s.changed = true
	var end time.Time
	if previous := s.Resolved[id]; previous != nil {
		end = time.UnixMilli(previous.GetResolvedAt())
	}
	return period{Since: later(since, end), PreviousEnd: end}
}

// resolve ends an occurrence. It takes over a.
func (s *state) resolve(a *fleetv1.Alert, now time.Time) {
	a.State = resolved
	a.ResolvedAt = now.UnixMilli()
	a.Stale = false
	s.Resolved[a.GetId()] = a
	s.changed = true
}

// end removes an instance. Whoever saw it fire sees it resolve.
func (s *state) end(m *mesh, in *instance, now time.Time) {
	if in.Published {
		a := in.alert(m, now)
		a.ResolvedReason = in.endReason
		if in.removed {
			a.ResolvedReason = noLongerPresent
		} else if in.switchedOff {
			a.ResolvedReason = fleet.SwitchedOff
		} else if in.grouped {
			a.ResolvedReason = grouped
		}
		s.resolve(a, now)
	}
	delete(s.Active[in.Rule], in.ID)
	s.changed = true
}

func (s *state) instances(yield func(*instance) bool) {
	for _, ofRule := range s.Active {
		for _, in := range ofRule {
			if !yield(in) {
				return
			}
		}
	}
}

// prune ends the alerts of rules and machines that are gone or switched off, and forgets old ones.
func (s *state) prune(m *mesh, rules *ruleSet, now time.Time) {
	for in := range s.instances {
		machine := m.Machine(in.Node)
		_, inForce := rules.isDefault[in.Rule]
		lostRule := !inForce && !strings.HasPrefix(in.Rule, ruleless)
		if lostRule || in.Node != "" && (machine == nil || machine.GetPrivate()) {
			in.removed = in.DefaultRule && in.Node != "" && machine == nil
			s.end(m, in, now)
		} else if rules.switchedOff(m, in) {
			s.switchOff(m, in, now)
		}
	}
	maps.DeleteFunc(s.Active, func(_ string, ofRule map[string]*instance) bool { return len(ofRule) == 0 })
	keep := keepResolved
	if len(s.Resolved) > manyResolved {
		keep = keepManyResolved
	}
	maps.DeleteFunc(s.Resolved, func(_ string, a *fleetv1.Alert) bool { return a.GetResolvedAt() < now.Add(-keep).UnixMilli() })
}

// alerts returns what is to be published, by id.
func (s *state) alerts(m *mesh, now time.Time) map[string]*fleetv1.Alert {
	all := maps.Clone(s.Resolved)
	add := func(in *instance) {
		all[in.ID] = in.alert(m, now)
		in.Published = in.firing()
	}
	waiting := map[[2]string][]*instance{} // by rule and source
	for in := range s.instances {
		switch inSet := m.Agentless.InDeviceSet(in.Node); {
		case in.Outage != "" || in.Unpolled || !in.firing() && in.Down && s.CutOff != nil:
			if in.Published {
				delete(all, in.ID) // the end of an earlier occurrence would pass for this one's
			}
		case in.Down && in.DefaultRule && in.firing() && !in.Published && fleet.SourceOf(in.Node) == "" && online(m.Machine(in.Node)):
			// It came back before it could join the outage of its site, and ends at the next evaluation.
		case in.firing():
			add(in)
		case in.resting(), in.excused && in.Down, inSet && !known(m.Machine(in.Node)):
		case inSet:
			key := [2]string{in.Rule, in.Node[:fleet.SourceIDLength]}
			waiting[key] = append(waiting[key], in)
		default:
			add(in)
		}
	}
	for _, set := range waiting {
		if len(set) > crowdSize {
			a := pendingCrowd(m, set, now)
			all[a.GetId()] = a
			continue
		}
		for _, in := range set {
			add(in)
		}
	}
	for _, in := range s.own() {
		add(in)
	}
	for id, o := range s.Outages {
		all[id] = o.alert(m, o.down, now)
	}
	return all
}

func byUrgency(a, b *fleetv1.Alert) int {
	states := []string{resolved, pending, firing}
	severities := []string{"info", "warning", "critical"}
	return cmp.Or(
		cmp.Compare(slices.Index(states, b.GetState()), slices.Index(states, a.GetState())),
		cmp.Compare(slices.Index(severities, b.GetSeverity()), slices.Index(severities, a.GetSeverity())),
		cmp.Compare(b.GetSince(), a.GetSince()),
		cmp.Compare(a.GetDevice(), b.GetDevice()),
		cmp.Compare(a.GetId(), b.GetId()),
	)
}

func emptyState() state {
	return state{Active: map[string]map[string]*instance{}, Outages: map[string]*outage{}, Resolved: map[string]*fleetv1.Alert{}}
}

// loadState returns an empty state along with any error.
func loadState(path string) (state, error) {
	s := emptyState()
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	if err := json.Unmarshal(content, &s); err != nil {
		return emptyState(), err
	}
	s.restored = true
	for in := range s.instances {
		if in.resting() {
			in.Stopped = time.Now() // its virtual machine may be linked only a little later
		}
	}
	return s, nil
}
