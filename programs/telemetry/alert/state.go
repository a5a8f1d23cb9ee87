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
	statePending  = "pending"
	stateFiring   = "firing"
	stateResolved = "resolved"
)

// Resolved alerts are listed for keepResolved, or only for keepManyResolved while there are more
// than manyResolved of them.
const (
	keepResolved     = 24 * time.Hour
	manyResolved     = 5000
	keepManyResolved = 15 * time.Minute
)

// state holds all alerts. The exported fields of state and of the types that it contains are the
// format of the state file.
type state struct {
	Active   map[string]map[string]*instance // by rule key and then by alert ID
	Outages  map[string]*outage              // by alert ID
	Resolved map[string]*fleetv1.Alert       // by alert ID
	// The alerts that a controller raises about itself.
	CutOff, StorageFailing *instance
	Overloaded             *instance `json:",omitzero"`
	PrimaryFailing         *instance `json:",omitzero"`

	reconnectedAt time.Time // when CutOff last ended
	restored      bool      // the state was read from a file, so this controller is not new
	// changed is set while the state has a change that is not saved yet.
	changed    bool
	savedAt    time.Time
	encodeTime time.Duration // how long the last save took to encode the state
	// These are the digest and the rules from which the register's alerts were last updated.
	lastDigest      *fleetv1.RegisterDigest
	lastDigestRules *ruleSet
}

// period holds the times of one occurrence of an alert. Fired is zero while the alert is pending.
type period struct {
	Since time.Time
	Fired time.Time `json:",omitzero"`
	// PreviousEnd is when the alert with the same ID last resolved, if that is known.
	PreviousEnd time.Time `json:",omitzero"`

	askedAt time.Time // when the other controllers were last asked when it began
}

func (p period) isFiring() bool { return !p.Fired.IsZero() }

// beginPeriod starts an occurrence of the alert with this id. The occurrence begins at since, but
// not before the previous one ended.
func (s *state) beginPeriod(id string, since time.Time) period {
	s.changed = true
	var end time.Time
	if previous := s.Resolved[id]; previous != nil {
		end = time.UnixMilli(previous.GetResolvedAt())
	}
	return period{Since: laterOf(since, end), PreviousEnd: end}
}

// resolveAlert marks a as resolved and keeps it. The caller must not change a afterwards.
func (s *state) resolveAlert(a *fleetv1.Alert, now time.Time) {
	a.State = stateResolved
	a.ResolvedAt = now.UnixMilli()
	a.Stale = false
	s.Resolved[a.GetId()] = a
	s.changed = true
}

// endInstance removes an instance. If the instance was published as firing, it is listed as
// resolved from now on.
func (s *state) endInstance(m *meshView, in *instance, now time.Time) {
	if in.Published {
		a := in.toAlert(m, now)
		a.ResolvedReason = in.endReason
		if in.removed {
			a.ResolvedReason = noLongerPresent
		} else if in.switchedOff {
			a.ResolvedReason = fleet.SwitchedOff
		} else if in.grouped {
			a.ResolvedReason = reasonGrouped
		}
		s.resolveAlert(a, now)
	}
	delete(s.Active[in.Rule], in.ID)
	s.changed = true
}

// allInstances iterates over the instances in s.Active.
func (s *state) allInstances(yield func(*instance) bool) {
	for _, ofRule := range s.Active {
		for _, in := range ofRule {
			if !yield(in) {
				return
			}
		}
	}
}

// pruneAlerts ends the alerts whose rule or machine is gone or whose rule is switched off, and
// forgets old resolved alerts.
func (s *state) pruneAlerts(m *meshView, rules *ruleSet, now time.Time) {
	for in := range s.allInstances {
		machine := m.Machine(in.Node)
		// isDefault has an entry for each alerting rule in force, whether it is a default rule or
		// not.
		_, inForce := rules.isDefault[in.Rule]
		lostRule := !inForce && !strings.HasPrefix(in.Rule, rulelessPrefix)
		if lostRule || in.Node != "" && (machine == nil || machine.GetPrivate()) {
			in.removed = in.DefaultRule && in.Node != "" && machine == nil
			s.endInstance(m, in, now)
		} else if rules.isSwitchedOff(m, in) {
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

// alertsToPublish returns the resolved, pending and firing alerts by ID, and marks the firing
// instances among them as published.
func (s *state) alertsToPublish(m *meshView, now time.Time) map[string]*fleetv1.Alert {
	all := maps.Clone(s.Resolved)
	add := func(in *instance) {
		all[in.ID] = in.toAlert(m, now)
		in.Published = in.isFiring()
	}

	pendingInSets := map[[2]string][]*instance{} // pending instances in device sets, by rule and source
	for in := range s.allInstances {
		switch inDeviceSet := m.Agentless.InDeviceSet(in.Node); {
		case in.Outage != "" || in.Unpolled || !in.isFiring() && in.Down && s.CutOff != nil:
			// The instance is not shown on its own. It is part of an outage, or is about a device
			// without a poller, or is a pending down alert while this controller is cut off.
			if in.Published {
				// The end of an earlier occurrence would be mistaken for the end of this one.
				delete(all, in.ID)
			}
		case in.Down && in.DefaultRule && in.isFiring() && !in.Published && fleet.SourceOf(in.Node) == "" && isOnline(m.Machine(in.Node)):
			// The machine came back before it could join the outage of its site. The instance ends
			// at the next evaluation.
		case in.isFiring():
			add(in)
		case in.isStoppedOnPurpose(), in.suppressed && in.Down, inDeviceSet && !isPresenceKnown(m.Machine(in.Node)):
		// These pending instances are not shown at all: those of a machine that was stopped on
		// purpose, those that something else explains, and those of a sensor or virtual machine
		// whose presence is unknown.
		case inDeviceSet:
			key := [2]string{in.Rule, in.Node[:fleet.SourceIDLength]}
			pendingInSets[key] = append(pendingInSets[key], in)
		default:
			add(in)
		}
	}

	for _, instances := range pendingInSets {
		if len(instances) > maxUngrouped {
			a := pendingSourceGroup(m, instances, now)
			all[a.GetId()] = a
			continue
		}
		for _, in := range instances {
			add(in)
		}
	}

	for _, in := range s.selfAlerts() {
		add(in)
	}
	for id, o := range s.Outages {
		all[id] = o.toAlert(m, o.downIDs, now)
	}
	return all
}

// byUrgency orders alerts by state, then by severity, then newest first. Firing and critical alerts
// come first.
func byUrgency(a, b *fleetv1.Alert) int {
	states := []string{stateResolved, statePending, stateFiring}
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

// loadState reads the state file. It returns an empty state if there is no file, and along with any
// error.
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
	for in := range s.allInstances {
		if in.isStoppedOnPurpose() {
			in.Stopped = time.Now() // the link to its virtual machine may become known only a little later
		}
	}
	return s, nil
}
