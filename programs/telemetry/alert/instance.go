package alert

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

const (
	// freshFor is how long a reading speaks for its machine: one may be missed.
	freshFor = 150 * time.Second
	// unmeasuredFor is how long an alert outlives a series that fresh readings lack,
	// where no verdict says why. A machine that has just started does not know its
	// updates or disks yet.
	unmeasuredFor = 15 * time.Minute
	// timerSlack keeps a late timer from costing an alert a whole interval.
	timerSlack = 500 * time.Millisecond
	// A machine is reported down once no other has gone offline for settleFor, so
	// that an outage is seen whole. That delays it by maxSettle at most.
	settleFor = 5 * time.Second
	maxSettle = 8 * time.Second
)

// instance is one rule holding for one machine and thing.
type instance struct {
	period
	ID, Rule, Node, Thing string
	Labels, Annotations   map[string]string
	Value                 float64
	DefaultRule           bool `json:",omitzero"`
	// PendingFrom is where "for" counts from.
	PendingFrom time.Time
	// Matched is when the rule last held.
	Matched time.Time
	// Cleared is since when fresh readings have not matched.
	Cleared time.Time `json:",omitzero"`
	Stale   bool      `json:",omitzero"`
	// Unread is set while the machine's readings are fresh, but lack its thing.
	Unread bool `json:",omitzero"`
	// Published is set once it has been listed as firing on its own.
	Published bool `json:",omitzero"`
	// Down is set where it says that its machine is down.
	Down bool `json:",omitzero"`
	// Unpolled is set where it says that nobody polls its device. It is listed only in a group.
	Unpolled bool `json:",omitzero"`
	// Outage is the id of the alert that stands for it.
	Outage string `json:",omitzero"`
	// Straggler is set where it has outlasted an outage.
	Straggler bool `json:",omitzero"`
	// Stopped is when its member's virtual machine last counted as stopped on purpose.
	Stopped time.Time `json:",omitzero"`
	// Limit is the threshold that held, unless that was the rule's own.
	Limit *limit `json:",omitzero"`

	switchedOff bool      // it is ending because its rule was switched off
	removed     bool      // it is ending because its thing or machine is gone
	grouped     bool      // it is ending because another alert counts its row
	endReason   string    // that of a judged alert which is ending
	excused     bool      // another alert stands for it
	lapsed      bool      // the rule did not hold for it last time
	reading     time.Time // the newest that matched
	due         time.Time // when it will fire if nothing changes
}

// evaluation is the outcome of one alerting rule at one time.
type evaluation struct {
	set       *ruleSet
	rule      *rule.Rule
	isDefault bool
	now       time.Time
	matches   []rule.Match
	// For the machines that had an alert already: the time of the last reading,
	// and of the last sample of the rule's evidence.
	readings, measured map[string]time.Time
	// devices are those without an agent whose polls were looked up.
	devices map[string]bool
	// good has the time of the last poll for those devices without an agent that answered it.
	good map[string]time.Time
	// findings is nil unless it is a default rule that has alerts.
	findings *findings
}

func alertID(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\xff")))
	return hex.EncodeToString(sum[:8])
}

// ofMachine reports whether a label comes from the roster.
func ofMachine(label string) bool {
	return label == "node" || label == "device" || label == "site" || label == "customer" || label == "tags"
}

// identify leaves out of an alert's id all that can change about a machine.
func identify(r *rule.Rule, machine *fleetv1.Machine, inDeviceSet bool, of labels.Labels) (id, thing string) {
	parts := []string{r.Key, machine.GetId()}
	var things []string
	of.Range(func(l labels.Label) {
		if inDeviceSet && l.Name == series.ClassLabel {
			return
		}
		exporters := l.Name == "device" && polled(machine) && l.Value != machine.GetName()
		if l.Name != model.MetricNameLabel && (machine == nil || !ofMachine(l.Name) || exporters) {
			parts = append(parts, l.Name, l.Value)
			things = append(things, l.Value)
		}
	})
	return alertID(parts...), strings.Join(things, ", ")
}

// update moves a rule's instances on by one evaluation. It reports whether some can be judged only
// by another, which looks up their polls.
func (s *state) update(m *mesh, ev evaluation) (again bool) {
	if m.GetOverloaded() && aboutAbsence(ev.rule) {
		return false
	}
	active := s.Active[ev.rule.Key]
	if active == nil {
		active = map[string]*instance{}
		s.Active[ev.rule.Key] = active
	}
	matched := make(map[string]bool, len(ev.matches))
	holding := map[string]int{}
	var lostPollers map[string]string
	if ev.rule.ReadsUnpolled() && len(ev.matches) > 0 {
		lostPollers = s.lostPollers(m)
	}
	for _, match := range ev.matches {
		machine, revoked := m.machineOf(match.Series)
		down := machine != nil && ev.rule.ReadsPresence() && !ev.rule.ReadsUnpolled() && match.Value == 0
		inSet := m.Agentless.InDeviceSet(machine.GetId())
		if revoked || machine.GetPrivate() || down && leftOut(machine, ev.rule.Key) || stopped(machine) || inSet && (down || ev.rule.ReadsSilent()) && !offline(machine) {
			continue
		}
		id, thing := identify(ev.rule, machine, inSet, match.Series)
		if down && isRebooting(machine, ev.now) && !active[id].firesNow() {
			continue
		}
		matched[id] = true
		holding[machine.GetId()]++
		in := active[id]
		isActive := in != nil && (in.firing() || in.Outage != "")
		if isActive && m.hostStopped(in) {
			s.end(m, in, ev.now)
			in = nil
		}
		isNew := in == nil
		if isNew {
			since := ev.now
			if down && offline(machine) && machine.GetSince() > 0 {
				since = time.UnixMilli(min(machine.GetSince(), since.UnixMilli()))
			}
			in = &instance{period: s.begin(id, since), ID: id, Rule: ev.rule.Key, Node: machine.GetId(), Thing: thing, PendingFrom: ev.now}
			active[id] = in
		}
		quoted := in.Annotations["output"]
		in.Labels = match.Labels
		in.Annotations = match.Annotations
		in.Value = finite(match.Value)
		in.Down = down
		in.DefaultRule = ev.isDefault
		in.adviseOnBtrfs()
		in.Limit = nil
		if len(ev.set.adjusted[ev.rule.Adjusted()]) > 0 {
			in.Limit = ev.set.limitOf(ev.rule, in.machine(m))
		}
		s.changed = s.changed || !in.Cleared.IsZero()
		in.Matched = ev.now
		in.Cleared = time.Time{}
		in.reading = ev.readings[in.Node]
		in.Stale = !isNew && !ev.fresh(machine)
		in.Unread = false
		in.removed = false
		in.lapsed = false
		if polled(machine) {
			in.Unpolled, in.Annotations = ev.rule.ReadsUnpolled(), annotationsFor(machine, in, down || ev.rule.ReadsSilent(), quoted)
			// A poll that fails may still have read something, such as an expired certificate.
			in.Stale = in.Stale && !in.Unpolled && (!offline(machine) || in.reading.IsZero())
		}
		if inSet {
			in.Stale = !online(machine) && !down && !ev.rule.ReadsSilent()
		}
		if m.hostStopped(in) {
			s.changed = s.changed || in.Stopped.IsZero()
			in.Since = ev.now
			in.Stopped = ev.now
		}
		if (polled(machine) || down) && !in.firing() {
			// The wait starts again when the excuse ends, so that the next poll can come first.
			excused := s.excuses(m, in, lostPollers, ev.now)
			if excused || in.excused {
				in.PendingFrom = ev.now
			}
			in.excused = excused
		}
		if !in.firing() && !in.excused && s.ready(m, in, ev) {
			in.Fired = ev.now
			s.changed = true
		}
	}
	for id, in := range active {
		if matched[id] {
			continue
		}
		machine := m.Machine(in.Node)
		cleared := in.Cleared
		in.lapsed = true
		if ev.set.switchedOff(m, in) {
			s.switchOff(m, in, ev.now)
		} else if m.Agentless.InDeviceSet(in.Node) && !ev.devices[in.Node] && judgeable(ev.rule, machine) {
			again = true
		} else if in.over(machine, ev, ev.findings.judge(in, holding[in.Node])) {
			s.end(m, in, ev.now)
		}
		s.changed = s.changed || !cleared.Equal(in.Cleared)
	}
	return again
}

// finite is the nearest number that JSON can carry.
func finite(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return max(-math.MaxFloat64, min(v, math.MaxFloat64))
}

// fresh reports whether the evaluation says anything about a machine as it is now.
func (ev evaluation) fresh(machine *fleetv1.Machine) bool {
	switch {
	case machine == nil:
		return true
	case ev.rule.ReadsSilent():
		return known(machine)
	case ev.rule.ReadsPresence():
		return online(machine) || offline(machine) && !ev.measured[machine.GetId()].IsZero()
	case polled(machine):
		at, good := ev.good[machine.GetId()]
		return online(machine) && good && at.Equal(ev.readings[machine.GetId()])
	case ev.rule.ReadsSamples():
		return !offline(machine) && ev.now.Sub(ev.readings[machine.GetId()]) <= freshFor
	}
	return online(machine)
}

// readsSamples reports whether the rule goes by what a machine reports, or by a device's polls.
func (ev evaluation) readsSamples(machine *fleetv1.Machine) bool {
	return ev.rule.ReadsSamples() || polled(machine) && !ev.rule.ReadsPresence() && !ev.rule.ReadsSilent()
}

// ready reports whether a pending instance that still matches is to fire.
func (s *state) ready(m *mesh, in *instance, ev evaluation) bool {
	machine := in.machine(m)
	hold := ev.wait(in)
	in.due = in.PendingFrom.Add(hold)
	if end := m.maintenanceEnd(machine, ev.now); !end.IsZero() {
		// What happened in a window has to pass out of the rule's sight first.
		in.due = later(in.due, end.Add(min(ev.rule.Range+hold, maxAftermath)))
		if in.Node != "" && ev.readsSamples(machine) && !in.reading.After(end) {
			return false
		}
	}
	if s.Overloaded != nil && polled(machine) && aboutAbsence(ev.rule) {
		return false // the polls that have waited come first
	}
	if in.Down {
		if s.CutOff != nil || !online(machine) && !offline(machine) {
			return false
		}
		if wait := m.lastLoss.Add(settleFor).Sub(in.due); wait > 0 && !polled(machine) {
			in.due = in.due.Add(min(wait, maxSettle))
		}
		in.due = later(later(in.due, s.reconnected.Add(reconnectGrace)), m.hostDue(in))
	}
	due, ok := m.polledDue(in, machine, ev)
	in.due = later(in.due, due)
	return ok && !ev.now.Add(timerSlack).Before(in.due)
}

// over reports whether an instance that no longer matches has ended.
func (in *instance) over(machine *fleetv1.Machine, ev evaluation, v verdict) bool {
	if ev.findings != nil && ev.findings.overtaken[in.Node] {
		return false // the rule and the findings may have seen different readings
	}
	in.Unread = v == unread
	in.removed = v == removed
	if in.Stale = in.Unread || !ev.fresh(machine); in.Stale {
		in.Cleared = time.Time{}
		// A wait of days goes on over a night; one of minutes does not.
		return !in.firing() && ev.now.Sub(in.Matched) >= ev.wait(in)
	}
	var keep time.Duration
	if in.firing() {
		keep = time.Duration(ev.rule.KeepFiringFor)
	}
	if offline(machine) && sensor(machine) {
		keep = max(keep, seriesLag)
	}
	if machine != nil && ev.readsSamples(machine) {
		if in.firing() && ev.readings[in.Node].Equal(in.reading) {
			return false
		}
		if in.Stale = v == unjudged && ev.measured[in.Node].IsZero(); in.Stale {
			keep = max(keep, unmeasuredFor)
		}
	}
	if in.Cleared.IsZero() {
		in.Cleared = ev.now
	}
	return ev.now.Add(timerSlack).Sub(in.Cleared) >= keep
}

// machine is the instance's machine, or else what its labels say of one.
func (in *instance) machine(m *mesh) *fleetv1.Machine {
	if machine := m.Machine(in.Node); machine != nil {
		return machine
	}
	if in.Rule == registerKey {
		return &fleetv1.Machine{Role: rowRole, Customer: in.Labels["customer"]}
	}
	name := in.Labels["device"]
	if in.Node == "" { // an exporter's series, whose device is a disk or an interface
		name = cmp.Or(in.Labels["instance"], name)
	}
	return &fleetv1.Machine{Id: in.Node, Name: name, Site: in.Labels["site"], Customer: in.Labels["customer"]}
}

func (in *instance) alert(m *mesh, now time.Time) *fleetv1.Alert {
	machine := in.machine(m)
	a := in.period.alert(in.ID, in.Labels)
	a.Node = in.Node
	a.Device = machine.GetName()
	a.Site = machine.GetSite()
	a.Customer = machine.GetCustomer()
	a.Thing = in.Thing
	a.Value = in.Value
	a.Stale = in.Stale
	a.DefaultRule = in.DefaultRule
	a.Annotations, a.Action = in.Annotations, in.Annotations["action"]
	a.Summary = strings.TrimSpace(cmp.Or(in.Annotations["summary"], in.Annotations["description"]))
	if a.Summary == "" {
		a.Summary = a.Name
		if a.Device != "" {
			a.Summary += " on " + a.Device
		}
		if a.Thing != "" {
			a.Summary += ": " + a.Thing
		}
	}
	if in.Rule == registerKey {
		a.Row = strings.TrimSuffix(in.Labels["table"]+"/"+in.Labels["row"], "/")
	}
	in.Limit.describe(a)
	m.weigh(a)
	m.markSilenced(a, in.period, now, machine)
	return a
}

func (p period) alert(id string, labels map[string]string) *fleetv1.Alert {
	a := &fleetv1.Alert{
		Id: id, Name: labels[model.AlertNameLabel], Severity: cmp.Or(labels["severity"], "warning"),
		Labels: labels, State: pending, Since: p.Since.UnixMilli(),
	}
	if p.firing() {
		a.State, a.FiredAt = firing, p.Fired.UnixMilli()
	}
	return a
}
