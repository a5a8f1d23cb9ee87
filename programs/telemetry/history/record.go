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

// maxPause is the longest time, in seconds, that one look accounts for. After a longer one the
// controller was suspended or its clock was set, and the time between stays unknown.
const maxPause = 120

// subject is what an incident is about.
type subject struct{ node, rule, thing string }

// openIncident is an incident that has not ended.
type openIncident struct {
	Incident
	key Key
	// machine is as it was last seen, and alert the id of the alert that it is part of.
	machine *fleetv1.Machine
	alert   string
	// firedAt is that alert's own time; 0 after a restart.
	firedAt int64
}

func keyOf(m *fleetv1.Machine) Key { return Key{m.GetId(), identity.CustomerCode(m.GetCustomer())} }

// KindOf says how a machine counts for availability.
func KindOf(m *fleetv1.Machine) Kind {
	switch {
	case m.GetPolled().GetIsSource(), m.GetPolled().GetRecord().GetClass() == series.SensorClass:
		return Unmeasured
	case fleet.IsWorkplace(m):
		return Workplace
	}
	return AlwaysOn
}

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

// named is a machine's row, with the name that it has at a time.
func (d *Day) named(k Key, m *fleetv1.Machine, at int64) *Row {
	r := d.row(k)
	r.Name = m.GetName()
	r.Site = m.GetSite()
	r.Kind = KindOf(m)
	r.Named = at
	return r
}

// record accounts for the time since the last call. The caller holds h.mu.
func (h *History) record(now time.Time) {
	from, to := h.recorded, now.Unix()
	if len(h.roster.GetMachines()) == 0 {
		return
	}
	h.recorded = to
	if to-from <= maxPause {
		for from < to {
			end := min(to, from-from%secondsInDay+secondsInDay)
			day := h.day(dateOf(from))
			day.Watched = extended(day.Watched, Span{From: from, To: end})
			record := h.recorder(Span{From: from, To: end})
			h.roster.Devices()(record)
			h.roster.Agentless.DevicesOfAllSets()(record)
			from = end
		}
	}
	clear(h.ahead)
	if alerts, known := h.cfg.Engine.Alerts(); known {
		h.recordIncidents(alerts, to)
	}
}

// recordChanges accounts for the time since the last record, but only of the machines that differ
// in the next roster. It does nothing, and says so, if more than presence has changed.
func (h *History) recordChanges(next *fleet.Roster, now int64) bool {
	if !next.SameRecords(h.roster) || next.Agentless != h.roster.Agentless || !slices.Equal(next.GetDocuments(), h.roster.GetDocuments()) ||
		now < h.recorded || now-h.recorded > maxPause || dateOf(now) != dateOf(h.recorded) || h.cfg.Engine.CutOff() {
		return false
	}
	record := h.recorder(Span{From: h.recorded, To: now})
	for was := range next.Changes(h.roster) {
		record(was)
		h.ahead[was.GetId()] = now
	}
	return true
}

func extended(spans []Span, s Span) []Span {
	if n := len(spans); n > 0 && spans[n-1].To > s.From { // the clock was set back
		return Overlay(spans, []Span{s})
	}
	return Extend(spans, s)
}

// recorder returns a function that records a machine's state during a span within one day.
func (h *History) recorder(span Span) func(*fleetv1.Machine) bool {
	day := h.day(dateOf(span.From))
	cutOff := h.cfg.Engine.CutOff()
	maintained := h.cfg.Engine.Maintenance(time.Unix((span.From+span.To)/2, 0))
	codes := map[string]string{"": ""}
	return func(m *fleetv1.Machine) bool {
		s := span
		if s.From = max(s.From, h.ahead[m.GetId()]); s.From >= s.To || m.GetPrivate() || KindOf(m) == Unmeasured {
			return true
		}
		if _, known := codes[m.GetCustomer()]; !known {
			codes[m.GetCustomer()] = identity.CustomerCode(m.GetCustomer())
		}
		s.State = stateOf(m, cutOff)
		if maintained(m) {
			s.State = Maintenance
		}
		r := day.named(Key{m.GetId(), codes[m.GetCustomer()]}, m, s.To)
		r.Spans = extended(r.Spans, s)
		return true
	}
}

func (h *History) recordIncidents(alerts []*fleetv1.Alert, now int64) {
	before := h.open
	resolved := map[string]*fleetv1.Alert{}
	h.open = make(map[subject]openIncident, len(before))
	for _, a := range alerts {
		switch {
		case a.GetState() == "resolved":
			resolved[a.GetId()] = a
		case a.GetState() != "firing" || a.GetSeverity() == "info":
		case a.GetNode() != "":
			h.firing(a, subject{a.GetNode(), a.GetName(), a.GetThing()}, 0, before, now)
		default:
			for _, m := range a.GetMachines() {
				h.firing(a, subject{m.GetNode(), a.GetName(), ""}, m.GetSince()/1000, before, now)
			}
		}
	}
	for s, in := range before {
		a, m := resolved[in.alert], h.roster.Machine(s.node)
		in.Until = now
		in.Ended = true
		if a != nil {
			in.Until = max(in.Fired, min(now, a.GetResolvedAt()/1000))
			h.acknowledge(&in.Incident, a, now)
		}
		in.Removed = m == nil || keyOf(m) != in.key || a.GetResolvedReason() != ""
		in.Accepted = a.GetResolvedReason() == fleet.RiskAccepted
		h.add(in, now)
		h.ended[s] = in.Until
	}
	maps.DeleteFunc(h.ended, func(_ subject, at int64) bool { return now-at > secondsInDay || at > now })
	for _, in := range h.open {
		h.add(in, now)
	}
}

// firing moves an incident from before to h.open, or opens one. What stays in before has ended.
func (h *History) firing(a *fleetv1.Alert, s subject, since int64, before map[subject]openIncident, now int64) {
	m := h.roster.Machine(s.node)
	if _, twice := h.open[s]; m == nil || m.GetPrivate() || twice {
		return
	}
	in, known := before[s]
	again := in.alert == a.GetId() && in.firedAt != a.GetFiredAt() && a.GetSince()/1000 >= in.Until
	if known && in.key == keyOf(m) && !again {
		delete(before, s)
	} else {
		if known { // it starts over, also for the customer that its machine has moved to
			h.ended[s] = now
		}
		in = openIncident{key: keyOf(m), Incident: Incident{Rule: s.rule, Thing: s.thing, Fired: max(since, a.GetFiredAt()/1000, h.ended[s]+1)}}
	}
	in.machine = m
	in.alert = a.GetId()
	in.firedAt = a.GetFiredAt()
	in.Severity = a.GetSeverity()
	in.Until = max(now, in.Fired)
	if a.GetNode() == "" {
		in.Group = a.GetId()
	}
	h.acknowledge(&in.Incident, a, now)
	h.open[s] = in
}

// acknowledge notes an alert's first acknowledgement, with the time at which it was signed.
func (h *History) acknowledge(in *Incident, a *fleetv1.Alert, now int64) {
	if in.Acknowledged != 0 || a.GetAcknowledgedBy() == "" {
		return
	}
	var signed int64
	for _, d := range h.roster.OfKind(fleet.SilenceDocument) {
		var s fleetv1.Silence
		if d.GetAuthor() == a.GetAcknowledgedBy() && proto.Unmarshal(d.GetBody(), &s) == nil &&
			s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && s.GetAlert() == a.GetId() {
			signed = max(signed, d.GetTime()/1000)
		}
	}
	in.Acknowledged, in.AcknowledgedBy = max(in.Fired, min(cmp.Or(signed, now), now)), a.GetAcknowledgedBy()
}

func (h *History) add(in openIncident, now int64) {
	r := h.day(dateOf(now)).row(in.key)
	if r.Name == "" {
		r.Name = in.machine.GetName()
		r.Site = in.machine.GetSite()
		r.Kind = KindOf(in.machine)
	}
	r.Incidents = MergeIncidents(append(r.Incidents, in.Incident))
}

// reopen takes the open incidents from the newest file, so that they get their end.
func (h *History) reopen() {
	all := h.dates()
	if len(all) == 0 {
		return
	}
	day, err := h.load(all[len(all)-1], nil)
	if err != nil {
		h.log.Warn("the open incidents were unreadable", "err", err)
		return
	}
	for k, r := range day.Rows {
		for _, in := range r.Incidents {
			if !in.Ended {
				h.open[subject{k.Node, in.Rule, in.Thing}] = openIncident{Incident: in, key: k, machine: &fleetv1.Machine{Name: r.Name, Site: r.Site}}
			}
		}
	}
}
