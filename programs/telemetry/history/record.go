package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/mesh/identity"
)

// maxPauseSeconds is the longest time between two recordings that is still accounted for. A longer
// pause means that the controller was suspended or its clock was set, so that time stays unknown.
const maxPauseSeconds = 120

// subject identifies what an incident is about: a machine, a rule, and a thing such as a mount or a
// service.
type subject struct{ node, rule, thing string }

// openIncident is an incident that has not ended.
type openIncident struct {
	Incident
	key Key
	// machine is the incident's machine as it was last seen.
	machine *fleetv1.Machine
	// alertID is the ID of the alert that the incident is part of.
	alertID string
	// alertFiredAt is when that alert fired, in Unix milliseconds. It is 0 after a restart.
	alertFiredAt int64
}

func keyOf(m *fleetv1.Machine) Key { return Key{m.GetId(), identity.CustomerCode(m.GetCustomer())} }

// KindOf returns the Kind of m, which decides how m counts for availability.
func KindOf(m *fleetv1.Machine) Kind {
	switch {
	case m.GetPolled().GetIsSource(), m.GetPolled().GetRecord().GetClass() == series.SensorClass:
		return Unmeasured
	case fleet.IsWorkplace(m):
		return Workplace
	}
	return AlwaysOn
}

// stateOf returns the state of m, ignoring maintenance. cutOff says that this controller has lost
// contact with all machines, and so cannot know that m is down.
func stateOf(m *fleetv1.Machine, cutOff bool) State {
	switch {
	case m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE:
		return Up
	case m.GetPresence() != fleetv1.Presence_PRESENCE_OFFLINE:
		return Unknown
	case m.GetAsleep() && !m.GetServer(), m.GetPolled().GetRecord().GetStopped():
		return Off
	case cutOff:
		return Unknown
	}
	return Down
}

// updateRow returns the row with key k, after setting the name, site and kind that m has at the
// time at.
func (d *Day) updateRow(k Key, m *fleetv1.Machine, at int64) *Row {
	r := d.ensureRow(k)
	r.Name = m.GetName()
	r.Site = m.GetSite()
	r.Kind = KindOf(m)
	r.Named = at
	return r
}

// recordAll records the states of all machines since the last call, and the current incidents. The
// caller holds h.mu.
func (h *History) recordAll(now time.Time) {
	from, to := h.recordedUntil, now.Unix()
	if len(h.roster.GetMachines()) == 0 {
		return
	}

	h.recordedUntil = to
	if to-from <= maxPauseSeconds {
		// The period is split at midnight.
		for from < to {
			end := min(to, from-from%secondsInDay+secondsInDay)
			day := h.unsavedDay(dateOf(from))
			day.Watched = addSpan(day.Watched, Span{From: from, To: end})
			// Call record for each device of the roster, and for each device in a device set.
			record := h.spanRecorder(Span{From: from, To: end})
			h.roster.Devices()(record)
			h.roster.Agentless.DevicesOfAllSets()(record)
			from = end
		}
	}
	clear(h.recordedAhead)

	if alerts, known := h.cfg.Engine.Alerts(); known {
		h.recordIncidents(alerts, to)
	}
}

// recordChanges is a cheaper recordAll for a roster that differs only in presence. It records the
// time since the last recording only for the machines that differ in next, and returns true. If
// that shortcut does not apply, it does nothing and returns false. The caller holds h.mu.
func (h *History) recordChanges(next *fleet.Roster, now int64) bool {
	// The shortcut needs unchanged records, polled devices and documents. The time since the last
	// recording must also be short and lie within one day, and this controller must not be cut off.
	if !next.SameRecords(h.roster) || next.Agentless != h.roster.Agentless || !slices.Equal(next.GetDocuments(), h.roster.GetDocuments()) ||
		now < h.recordedUntil || now-h.recordedUntil > maxPauseSeconds || dateOf(now) != dateOf(h.recordedUntil) || h.cfg.Engine.CutOff() {
		return false
	}

	record := h.spanRecorder(Span{From: h.recordedUntil, To: now})
	for previous := range next.Changes(h.roster) {
		record(previous)
		h.recordedAhead[previous.GetId()] = now
	}
	return true
}

// addSpan is like Extend, but also accepts a span that begins before the last span ends.
func addSpan(spans []Span, s Span) []Span {
	if n := len(spans); n > 0 && spans[n-1].To > s.From { // the clock was set back
		return Overlay(spans, []Span{s})
	}
	return Extend(spans, s)
}

// spanRecorder returns a function that records a machine's state during span, which must lie within
// one day. The function always returns true, so that it can serve as an iterator's yield function.
func (h *History) spanRecorder(span Span) func(*fleetv1.Machine) bool {
	day := h.unsavedDay(dateOf(span.From))
	cutOff := h.cfg.Engine.CutOff()
	inMaintenance := h.cfg.Engine.Maintenance(time.Unix((span.From+span.To)/2, 0))
	// customerCodes caches the results of identity.CustomerCode.
	customerCodes := map[string]string{"": ""}

	return func(m *fleetv1.Machine) bool {
		s := span
		// Skip the time that recordChanges has already recorded, and machines whose availability is
		// not measured.
		if s.From = max(s.From, h.recordedAhead[m.GetId()]); s.From >= s.To || m.GetPrivate() || KindOf(m) == Unmeasured {
			return true
		}

		if _, known := customerCodes[m.GetCustomer()]; !known {
			customerCodes[m.GetCustomer()] = identity.CustomerCode(m.GetCustomer())
		}
		s.State = stateOf(m, cutOff)
		if inMaintenance(m) {
			s.State = Maintenance
		}

		r := day.updateRow(Key{m.GetId(), customerCodes[m.GetCustomer()]}, m, s.To)
		r.Spans = addSpan(r.Spans, s)
		return true
	}
}

// recordIncidents opens, continues and ends incidents so that they match alerts. An alert about
// several machines is one incident for each of them.
func (h *History) recordIncidents(alerts []*fleetv1.Alert, now int64) {
	previous := h.openIncidents
	resolved := map[string]*fleetv1.Alert{}
	h.openIncidents = make(map[subject]openIncident, len(previous))

	for _, a := range alerts {
		switch {
		case a.GetState() == "resolved":
			resolved[a.GetId()] = a
		// A pending alert, or one that only informs, is no incident. An alert without a node is a
		// grouped alert, which lists its machines.
		case a.GetState() != "firing" || a.GetSeverity() == "info":
		case a.GetNode() != "":
			h.recordFiring(a, subject{a.GetNode(), a.GetName(), a.GetThing()}, 0, previous, now)
		default:
			for _, m := range a.GetMachines() {
				h.recordFiring(a, subject{m.GetNode(), a.GetName(), ""}, m.GetSince()/1000, previous, now)
			}
		}
	}

	// The incidents that are still in previous have stopped firing.
	for s, incident := range previous {
		a, m := resolved[incident.alertID], h.roster.Machine(s.node)
		incident.Until = now
		incident.Ended = true
		if a != nil {
			incident.Until = max(incident.Fired, min(now, a.GetResolvedAt()/1000))
			h.recordAcknowledgement(&incident.Incident, a, now)
		}
		incident.Removed = m == nil || keyOf(m) != incident.key || a.GetResolvedReason() != ""
		incident.Accepted = a.GetResolvedReason() == fleet.RiskAccepted
		h.addIncident(incident, now)
		h.lastEnds[s] = incident.Until
	}

	maps.DeleteFunc(h.lastEnds, func(_ subject, at int64) bool { return now-at > secondsInDay || at > now })
	for _, incident := range h.openIncidents {
		h.addIncident(incident, now)
	}
}

// recordFiring records that the alert a fires for the subject s. It moves the incident from
// previous to h.openIncidents, or opens a new one. since is when the machine was first affected by
// a grouped alert, and 0 for other alerts.
func (h *History) recordFiring(a *fleetv1.Alert, s subject, since int64, previous map[subject]openIncident, now int64) {
	m := h.roster.Machine(s.node)
	if _, isDuplicate := h.openIncidents[s]; m == nil || m.GetPrivate() || isDuplicate {
		return
	}

	incident, wasOpen := previous[s]
	// The same alert has ended and fired again between two recordings if it has another firing
	// time, and began after the incident was last seen.
	firedAgain := incident.alertID == a.GetId() && incident.alertFiredAt != a.GetFiredAt() && a.GetSince()/1000 >= incident.Until
	if wasOpen && incident.key == keyOf(m) && !firedAgain {
		delete(previous, s)
	} else {
		if wasOpen { // the alert has fired again, or the machine has moved to another customer
			h.lastEnds[s] = now
		}
		incident = openIncident{key: keyOf(m), Incident: Incident{Rule: s.rule, Thing: s.thing, Fired: max(since, a.GetFiredAt()/1000, h.lastEnds[s]+1)}}
	}

	incident.machine = m
	incident.alertID = a.GetId()
	incident.alertFiredAt = a.GetFiredAt()
	incident.Severity = a.GetSeverity()
	incident.Until = max(now, incident.Fired)
	if a.GetNode() == "" {
		incident.Group = a.GetId()
	}
	h.recordAcknowledgement(&incident.Incident, a, now)
	h.openIncidents[s] = incident
}

// recordAcknowledgement stores an alert's first acknowledgement in the incident, with the time at
// which the acknowledgement was signed.
func (h *History) recordAcknowledgement(incident *Incident, a *fleetv1.Alert, now int64) {
	if incident.Acknowledged != 0 || a.GetAcknowledgedBy() == "" {
		return
	}

	var signedAt int64
	for _, d := range h.roster.DocumentsOfKind(fleet.SilenceDocument) {
		var s fleetv1.Silence
		if d.GetAuthor() == a.GetAcknowledgedBy() && proto.Unmarshal(d.GetBody(), &s) == nil &&
			s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && s.GetAlert() == a.GetId() {
			signedAt = max(signedAt, d.GetTime()/1000)
		}
	}

	incident.Acknowledged, incident.AcknowledgedBy = max(incident.Fired, min(cmp.Or(signedAt, now), now)), a.GetAcknowledgedBy()
}

// addIncident merges an incident into today's row of its machine.
func (h *History) addIncident(incident openIncident, now int64) {
	r := h.unsavedDay(dateOf(now)).ensureRow(incident.key)
	if r.Name == "" {
		r.Name = incident.machine.GetName()
		r.Site = incident.machine.GetSite()
		r.Kind = KindOf(incident.machine)
	}
	r.Incidents = MergeIncidents(append(r.Incidents, incident.Incident))
}

// loadOpenIncidents loads the open incidents from the newest file, so that their ends can be
// recorded.
func (h *History) loadOpenIncidents() {
	dates := h.savedDates()
	if len(dates) == 0 {
		return
	}
	day, err := h.loadDay(dates[len(dates)-1], nil)
	if err != nil {
		h.log.Warn("the open incidents were unreadable", "err", err)
		return
	}

	for k, r := range day.Rows {
		for _, incident := range r.Incidents {
			if !incident.Ended {
				h.openIncidents[subject{k.Node, incident.Rule, incident.Thing}] = openIncident{Incident: incident, key: k, machine: &fleetv1.Machine{Name: r.Name, Site: r.Site}}
			}
		}
	}
}
