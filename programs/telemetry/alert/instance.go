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
	// maxReadingAge is how long a machine's reading counts as fresh. It allows for one missed
	// reading.
	maxReadingAge = 150 * time.Second
	// missingSeriesGrace is how long an alert stays when fresh readings lack its series and no
	// verdict says why. A machine that has just started does not know its updates or disks yet.
	missingSeriesGrace = 15 * time.Minute
	// timerSlack keeps a slightly inexact timer from delaying an alert by a whole interval.
	timerSlack = 500 * time.Millisecond
	// A machine is reported down only once no other has gone offline for settleTime, so that an
	// outage is seen as a whole. That delays the alert by maxSettleDelay at most.
	settleTime     = 5 * time.Second
	maxSettleDelay = 8 * time.Second
)

// instance is the state of one alert: one rule matching one machine and one thing, such as a mount
// or a service. Its exported fields are saved in the state file.
type instance struct {
	period
	ID, Rule, Node, Thing string
	Labels, Annotations   map[string]string
	Value                 float64
	DefaultRule           bool `json:",omitzero"`
	// PendingFrom is the time from which the rule's "for" counts.
	PendingFrom time.Time
	// Matched is when the rule last matched.
	Matched time.Time
	// Cleared is the time since which fresh readings have not matched.
	Cleared time.Time `json:",omitzero"`
	// Stale is set while there is no fresh data that confirms or ends the alert.
	Stale bool `json:",omitzero"`
	// Unread is set while the machine's readings are fresh, but lack its thing.
	Unread bool `json:",omitzero"`
	// Published is set once the instance has been published as a firing alert of its own.
	Published bool `json:",omitzero"`
	// Down is set if the alert says that its machine is down.
	Down bool `json:",omitzero"`
	// Unpolled is set if the alert says that nobody polls its device. Such an instance is published
	// only as part of an outage.
	Unpolled bool `json:",omitzero"`
	// Outage is the ID of the grouped alert that the instance is part of, if any.
	Outage string `json:",omitzero"`
	// Straggler is set if the instance has remained after its outage ended.
	Straggler bool `json:",omitzero"`
	// Stopped is when the machine's virtual machine last counted as stopped on purpose.
	Stopped time.Time `json:",omitzero"`
	// Limit is the adjusted threshold that applied, or nil if the rule's own applied.
	Limit *adjustedLimit `json:",omitzero"`

	switchedOff     bool      // it is ending because its rule was switched off
	removed         bool      // it is ending because its thing or machine is gone
	grouped         bool      // it is ending because a grouped alert counts its register row
	endReason       string    // why it is ending, if it is an alert that the node decides
	suppressed      bool      // it does not fire, because something else explains it
	stoppedMatching bool      // the rule did not match it in the last evaluation
	matchedReading  time.Time // the time of the newest reading that matched
	firesAt         time.Time // when it will fire if nothing changes
}

// evaluation is the outcome of one alerting rule at one time.
type evaluation struct {
	rules     *ruleSet
	rule      *rule.Rule
	isDefault bool
	now       time.Time
	matches   []rule.Match
	// These two maps are keyed by the IDs of the machines that already had an alert. readingTimes
	// holds the time of the newest reading or poll. measuredTimes holds the time of the newest
	// sample of the rule's measurementMetric, or its equivalent for a polled device.
	readingTimes, measuredTimes map[string]time.Time
	// lookedUpDevices is the set of devices without an agent whose polls were looked up.
	lookedUpDevices map[string]bool
	// goodPollTimes holds the time of the newest poll of each of those devices, if that poll
	// succeeded.
	goodPollTimes map[string]time.Time
	// evidence is nil unless the rule is a default rule that has alerts.
	evidence *evidence
}

// alertID derives an alert's ID from its identifying parts, in the same way on every controller.
func alertID(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\xff")))
	return hex.EncodeToString(sum[:8])
}

// isMachineLabel reports whether a label describes the machine, and so comes from the roster.
func isMachineLabel(label string) bool {
	return label == "node" || label == "device" || label == "site" || label == "customer" || label == "tags"
}

// identifyAlert returns the ID of the alert for a matching series, and the thing that the alert is
// about. The ID leaves out all labels that can change for a machine, such as its name or its site.
func identifyAlert(r *rule.Rule, machine *fleetv1.Machine, inDeviceSet bool, seriesLabels labels.Labels) (id, thing string) {
	parts := []string{r.Key, machine.GetId()}
	var things []string
	seriesLabels.Range(func(l labels.Label) {
		if inDeviceSet && l.Name == series.ClassLabel {
			return
		}
		// An exporter uses the label "device" for a disk or an interface.
		isExporterDevice := l.Name == "device" && isPolled(machine) && l.Value != machine.GetName()
		if l.Name != model.MetricNameLabel && (machine == nil || !isMachineLabel(l.Name) || isExporterDevice) {
			parts = append(parts, l.Name, l.Value)
			things = append(things, l.Value)
		}
	})
	return alertID(parts...), strings.Join(things, ", ")
}

// applyEvaluation creates, fires and ends the instances of a rule according to one evaluation. It
// reports whether some instances need a second evaluation, which looks up their polls.
func (s *state) applyEvaluation(m *meshView, ev evaluation) (needsSecondPass bool) {
	// An overloaded controller cannot tell whether a machine has gone silent, so such alerts stay
	// as they are.
	if m.GetOverloaded() && isAboutAbsence(ev.rule) {
		return false
	}

	active := s.Active[ev.rule.Key]
	if active == nil {
		active = map[string]*instance{}
		s.Active[ev.rule.Key] = active
	}

	matched := make(map[string]bool, len(ev.matches))
	matchesByNode := map[string]int{}
	var lostPollers map[string]string
	if ev.rule.ReadsUnpolled() && len(ev.matches) > 0 {
		lostPollers = s.findLostPollers(m)
	}

	// Create or refresh an instance for each match.
	for _, match := range ev.matches {
		machine, revoked := m.machineOf(match.Series)
		// A match says that its machine is down if the rule is about presence and the value is 0. A
		// rule about devices without a poller does not say that.
		down := machine != nil && ev.rule.ReadsPresence() && !ev.rule.ReadsUnpolled() && match.Value == 0
		inDeviceSet := m.Agentless.InDeviceSet(machine.GetId())
		// Ignore machines that are revoked, private, allowed to be down or stopped on purpose. A
		// sensor or virtual machine counts as down or silent only if the roster also shows it as
		// offline.
		if revoked || machine.GetPrivate() || down && isExemptFromDown(machine, ev.rule.Key) || isStopped(machine) || inDeviceSet && (down || ev.rule.ReadsSilent()) && !isOffline(machine) {
			continue
		}

		id, thing := identifyAlert(ev.rule, machine, inDeviceSet, match.Series)
		// A reboot raises no new alert, but does not end one that already fires.
		if down && isRebooting(machine, ev.now) && !active[id].existsAndFires() {
			continue
		}
		matched[id] = true
		matchesByNode[machine.GetId()]++

		in := active[id]
		isActive := in != nil && (in.isFiring() || in.Outage != "")
		// The machine's virtual machine has been stopped on purpose. The alert ends, and a pending
		// instance takes its place.
		if isActive && m.isHostStopped(in) {
			s.endInstance(m, in, ev.now)
			in = nil
		}
		isNew := in == nil
		if isNew {
			since := ev.now
			if down && isOffline(machine) && machine.GetSince() > 0 {
				since = time.UnixMilli(min(machine.GetSince(), since.UnixMilli()))
			}
			in = &instance{period: s.beginPeriod(id, since), ID: id, Rule: ev.rule.Key, Node: machine.GetId(), Thing: thing, PendingFrom: ev.now}
			active[id] = in
		}

		// Copy the match into the instance.
		lastOutput := in.Annotations["output"]
		in.Labels = match.Labels
		in.Annotations = match.Annotations
		in.Value = toFinite(match.Value)
		in.Down = down
		in.DefaultRule = ev.isDefault
		in.adviseOnBtrfs()
		in.Limit = nil
		if len(ev.rules.adjustmentsByRule[ev.rule.AdjustmentName()]) > 0 {
			in.Limit = ev.rules.limitOf(ev.rule, in.machineIn(m))
		}

		// The rule matches, so undo any steps towards ending the instance.
		s.changed = s.changed || !in.Cleared.IsZero()
		in.Matched = ev.now
		in.Cleared = time.Time{}
		in.matchedReading = ev.readingTimes[in.Node]
		in.Stale = !isNew && !ev.hasFreshData(machine)
		in.Unread = false
		in.removed = false
		in.stoppedMatching = false

		if isPolled(machine) {
			// A device without an agent has its own texts and its own conditions for being stale.
			in.Unpolled, in.Annotations = ev.rule.ReadsUnpolled(), polledAnnotations(machine, in, down || ev.rule.ReadsSilent(), lastOutput)
			// A poll that fails may still have read something, such as an expired certificate.
			in.Stale = in.Stale && !in.Unpolled && (!isOffline(machine) || in.matchedReading.IsZero())
		}
		if inDeviceSet {
			// In a device set, an alert about a value is stale whenever its device is not online.
			in.Stale = !isOnline(machine) && !down && !ev.rule.ReadsSilent()
		}
		if m.isHostStopped(in) {
			s.changed = s.changed || in.Stopped.IsZero()
			in.Since = ev.now
			in.Stopped = ev.now
		}

		if (isPolled(machine) || down) && !in.isFiring() {
			// The wait starts again when the suppression ends, so that the next poll can come
			// first.
			suppressed := s.isSuppressed(m, in, lostPollers, ev.now)
			if suppressed || in.suppressed {
				in.PendingFrom = ev.now
			}
			in.suppressed = suppressed
		}
		// Fire the instance if nothing holds it back any more.
		if !in.isFiring() && !in.suppressed && s.isReadyToFire(m, in, ev) {
			in.Fired = ev.now
			s.changed = true
		}
	}

	// End the instances that have stopped matching, unless they have to be kept.
	for id, in := range active {
		if matched[id] {
			continue
		}
		machine := m.Machine(in.Node)
		previousCleared := in.Cleared
		in.stoppedMatching = true

		if ev.rules.isSwitchedOff(m, in) {
			s.switchOff(m, in, ev.now)
		} else if m.Agentless.InDeviceSet(in.Node) && !ev.lookedUpDevices[in.Node] && canPollEndAlert(ev.rule, machine) {
			// A poll could end this instance, but the device's polls were not looked up in this
			// pass.
			needsSecondPass = true
		} else if in.hasEnded(machine, ev, ev.evidence.verdictFor(in, matchesByNode[in.Node])) {
			s.endInstance(m, in, ev.now)
		}
		s.changed = s.changed || !previousCleared.Equal(in.Cleared)
	}

	return needsSecondPass
}

// toFinite returns the number nearest to v that JSON can carry, and 0 for NaN.
func toFinite(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return max(-math.MaxFloat64, min(v, math.MaxFloat64))
}

// hasFreshData reports whether the evaluation is based on the machine's present state.
func (ev evaluation) hasFreshData(machine *fleetv1.Machine) bool {
	// An alert about no machine is always fresh. A rule about silent sensors or about presence
	// needs a known presence. A polled device needs a successful newest poll, and a rule about
	// samples needs a recent reading.
	switch {
	case machine == nil:
		return true
	case ev.rule.ReadsSilent():
		return isPresenceKnown(machine)
	case ev.rule.ReadsPresence():
		return isOnline(machine) || isOffline(machine) && !ev.measuredTimes[machine.GetId()].IsZero()
	case isPolled(machine):
		at, good := ev.goodPollTimes[machine.GetId()]
		return isOnline(machine) && good && at.Equal(ev.readingTimes[machine.GetId()])
	case ev.rule.ReadsSamples():
		return !isOffline(machine) && ev.now.Sub(ev.readingTimes[machine.GetId()]) <= maxReadingAge
	}
	return isOnline(machine)
}

// readsReportedData reports whether the rule reads data that the machine reports or that its polls
// return, and not just its presence.
func (ev evaluation) readsReportedData(machine *fleetv1.Machine) bool {
	return ev.rule.ReadsSamples() || isPolled(machine) && !ev.rule.ReadsPresence() && !ev.rule.ReadsSilent()
}

// isReadyToFire reports whether a pending instance that still matches should fire now. It also sets
// in.firesAt.
func (s *state) isReadyToFire(m *meshView, in *instance, ev evaluation) bool {
	machine := in.machineIn(m)
	pendingTime := ev.pendingTime(in)
	in.firesAt = in.PendingFrom.Add(pendingTime)
	if end := m.maintenanceEnd(machine, ev.now); !end.IsZero() {
		// Samples from a maintenance window must first leave the time range that the rule reads.
		in.firesAt = laterOf(in.firesAt, end.Add(min(ev.rule.Range+pendingTime, maxDelayAfterWindow)))
		if in.Node != "" && ev.readsReportedData(machine) && !in.matchedReading.After(end) {
			return false
		}
	}

	if s.Overloaded != nil && isPolled(machine) && isAboutAbsence(ev.rule) {
		return false // the polls that are waiting must be stored first
	}

	if in.Down {
		// A machine is not reported down while this controller is cut off, or while the machine's
		// presence is unknown.
		if s.CutOff != nil || !isOnline(machine) && !isOffline(machine) {
			return false
		}
		if wait := m.lastLoss.Add(settleTime).Sub(in.firesAt); wait > 0 && !isPolled(machine) {
			in.firesAt = in.firesAt.Add(min(wait, maxSettleDelay))
		}
		in.firesAt = laterOf(laterOf(in.firesAt, s.reconnectedAt.Add(reconnectGrace)), m.hostWaitEnd(in))
	}

	pollsDue, ok := m.pollWaitEnd(in, machine, ev)
	in.firesAt = laterOf(in.firesAt, pollsDue)
	return ok && !ev.now.Add(timerSlack).Before(in.firesAt)
}

// hasEnded reports whether an instance that has stopped matching should end now. It also updates
// the instance's staleness, and the time since which it is clear.
func (in *instance) hasEnded(machine *fleetv1.Machine, ev evaluation, v verdict) bool {
	if ev.evidence != nil && ev.evidence.hasNewerReading[in.Node] {
		return false // the rule and the evidence may have seen different readings
	}

	in.Unread = v == verdictUnread
	in.removed = v == verdictRemoved
	if in.Stale = in.Unread || !ev.hasFreshData(machine); in.Stale {
		in.Cleared = time.Time{}
		// Without fresh data, a firing instance stays. A pending one stays for the length of its
		// "for", so a wait of days survives a night offline, and a wait of minutes does not.
		return !in.isFiring() && ev.now.Sub(in.Matched) >= ev.pendingTime(in)
	}

	// The data is fresh. keepFor is how long the instance must stay clear before it ends.
	var keepFor time.Duration
	if in.isFiring() {
		keepFor = time.Duration(ev.rule.KeepFiringFor)
	}
	if isOffline(machine) && isSensor(machine) {
		keepFor = max(keepFor, seriesLag)
	}
	if machine != nil && ev.readsReportedData(machine) {
		if in.isFiring() && ev.readingTimes[in.Node].Equal(in.matchedReading) {
			// There has been no newer reading since the last match.
			return false
		}
		// Without a verdict or a measurement, the series may merely be missing for a while.
		if in.Stale = v == verdictNone && ev.measuredTimes[in.Node].IsZero(); in.Stale {
			keepFor = max(keepFor, missingSeriesGrace)
		}
	}

	if in.Cleared.IsZero() {
		in.Cleared = ev.now
	}
	return ev.now.Add(timerSlack).Sub(in.Cleared) >= keepFor
}

// machineIn returns the instance's machine from the roster. If the roster has none, it makes one up
// from the instance's labels.
func (in *instance) machineIn(m *meshView) *fleetv1.Machine {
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

// toAlert returns the instance as the alert that is published.
func (in *instance) toAlert(m *meshView, now time.Time) *fleetv1.Alert {
	machine := in.machineIn(m)
	a := in.period.newAlert(in.ID, in.Labels)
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
	in.Limit.addToAlert(a)
	m.addImpact(a)
	m.markSilenced(a, in.period, now, machine)
	return a
}

// newAlert returns an alert with the state and the times of p.
func (p period) newAlert(id string, labels map[string]string) *fleetv1.Alert {
	a := &fleetv1.Alert{
		Id: id, Name: labels[model.AlertNameLabel], Severity: cmp.Or(labels["severity"], "warning"),
		Labels: labels, State: statePending, Since: p.Since.UnixMilli(),
	}
	if p.isFiring() {
		a.State, a.FiredAt = stateFiring, p.Fired.UnixMilli()
	}
	return a
}
