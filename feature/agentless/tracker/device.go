package tracker

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/source"
)

const (
	// slack is how long a take-over and a delivery may delay a poll.
	slack = 20 * time.Second
	// usualTimeout stands for that of a source which does not set its own. No kind takes longer.
	usualTimeout = time.Minute
	// settle is how long a device may lack a poller without counting as unpolled, after its
	// source was changed or this controller started.
	settle = 30 * time.Second
	// lookAgain is how often the reason is renewed for which a device has no fresh poll.
	lookAgain = 5 * time.Second
)

// device is what is known of one device. Tracker.mu guards it.
type device struct {
	id     string
	source signed.Source
	// met is the first revision of its source that this controller has seen since it started.
	met *document.Version
	// pollers are NodeIDs.
	pollers []string
	// expected is since when this controller has known its source and pollers as they are.
	expected time.Time
	// every is how often it is reported, and a poll is stale after life.
	every, life time.Duration
	// polls are the newest of each poller, and newest the newest of all.
	polls  map[string]poll
	newest poll
	shown  *fleetv1.Machine
	// many is nil unless the source has many devices. This one then stands for the source itself.
	set *deviceSet
}

// poll is what a poll says of a device's state.
type poll struct {
	state                   agentlessv1.PollState
	poller, reason, address string
	time                    time.Time
}

func (d *device) revise(s signed.Source, pollers []string, now time.Time) {
	if s.Source == d.source.Source && slices.Equal(pollers, d.pollers) {
		return
	}
	if s.GetKind() != d.source.GetKind() || s.GetTarget() != d.source.GetTarget() {
		d.polls, d.newest = map[string]poll{}, poll{}
	}
	d.set = d.set.revised(d.source.Source, s.Source)
	timeout, _ := time.ParseDuration(source.Value(source.KindOf(s.GetKind()), s.Source, "timeout")) // 0 where it has none
	d.source = s
	d.pollers = pollers
	d.expected = now
	d.every = min(source.Every(s.Source), source.RepeatEvery)
	d.life = d.every*5/2 + cmp.Or(timeout, usualTimeout) + slack
}

// note takes in the state of a poll. The caller holds t.mu.
func (t *Tracker) note(poller string, from catalog.Poll, now time.Time) {
	d := t.sourceOf(from.GetDevice())
	switch {
	case d == nil || from.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || !slices.Contains(d.pollers, poller):
		return
	case d.id != from.GetDevice():
		t.setsChanged = d.set.note(from, now) || t.setsChanged
		return
	case from.Time.Before(d.polls[poller].time):
		return
	}
	p, last := poll{state: from.GetState(), poller: poller, reason: catalog.Text(from.GetReason()), address: cmp.Or(addressOf(from), d.newest.address), time: from.Time}, d.newest
	if d.set != nil && !p.time.Before(last.time) {
		d.set.noteOmitted(from)
	}
	d.polls[poller] = p
	if !p.time.Before(last.time) {
		d.newest = p
	}
	if now.Sub(p.time) >= d.life {
		t.sender(poller).behind = now
	} else {
		last.time = p.time
		if p != last || d.shown.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED {
			t.due = now
		}
	}
}

// sourceOf gives the device with an ID, or the source with many that it can belong to. The caller holds t.mu.
func (t *Tracker) sourceOf(id string) *device {
	if d := t.devices[id]; d != nil {
		return d
	}
	return t.setSources[fleet.SourceOf(id)]
}

func addressOf(p catalog.Poll) string {
	if address, err := netip.ParseAddr(p.GetAddress()); err == nil {
		return address.WithZone("").String()
	}
	return ""
}

// verdict is the poll that decides a device's state, or one that only has a reason.
type verdict struct {
	poll
	unpolled bool
}

// judge says how a device is. The caller holds t.mu.
func (t *Tracker) judge(d *device, roster *fleet.Roster, now time.Time) verdict {
	var names, unable []string
	var fresh []poll
	awaited := d.expected
	alive := 0
	late := ""
	for _, id := range d.pollers {
		m := roster.Machine(id)
		names = append(names, m.GetName())
		if m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			continue
		}
		if p, ok := d.polls[id]; ok && t.before(now, p.time.Add(d.life)) {
			fresh = append(fresh, p)
		} else if why := t.whyNot(id); why != "" {
			unable = append(unable, why)
			continue
		}
		alive++
		if t.before(now, t.sender(id).behind.Add(d.life)) {
			late = m.GetName()
		}
		if back := time.UnixMilli(m.GetSince()); back.After(awaited) {
			awaited = back
		}
	}
	if len(fresh) > 0 {
		best := slices.MaxFunc(fresh, func(a, b poll) int { return a.time.Compare(b.time) })
		for _, p := range fresh { // of pollers that are cut off from each other, one may be cut off from the device too
			if p.state < best.state && t.before(now, p.time.Add(d.every*5/4+2*time.Second)) {
				best = p
			}
		}
		return verdict{best, best.state > agentlessv1.PollState_POLL_STATE_OFFLINE}
	}
	t.before(now, now.Add(lookAgain))
	who, was := strings.Join(names, ", "), d.shown.GetPolled().GetUnpolled()
	unknown := func(unpolled bool, format string, args ...any) verdict {
		return verdict{poll{reason: fmt.Sprintf(format, args...)}, was || unpolled}
	}
	settled := !d.newest.time.Before(d.expected) || !t.before(now, d.expected.Add(settle))
	switch {
	case len(d.pollers) == 0 && len(d.source.GetPollers()) == 0:
		return unknown(settled, "no poller: site %s has no gateway", d.source.GetSite())
	case len(d.pollers) == 0:
		return unknown(settled, "no poller: those that the source names are revoked or private")
	case alive == 0 && len(unable) > 0:
		return unknown(settled, "%s", strings.Join(unable, "; "))
	case alive == 0 && len(names) == 1:
		return unknown(settled, "its poller %s is offline", who)
	case alive == 0:
		return unknown(settled, "its pollers %s are offline", who)
	case slices.ContainsFunc(d.pollers, func(id string) bool { return t.sender(id).refused }):
		return unknown(false, "controller %s cannot store the polls; warren status there says why", roster.Machine(roster.GetSelf()).GetName())
	case late != "":
		return unknown(false, "%s is still delivering older polls", late)
	case t.before(now, awaited.Add(d.life)):
		return unknown(false, "waiting for a poll by %s", who)
	case d.newest.time.IsZero():
		return unknown(true, "no poll has been reported by %s, which may run an older version of warren", who)
	}
	return unknown(true, "the last poll is too old: nothing has come from %s since %s", who, d.newest.time.UTC().Format("2006-01-02 15:04 MST"))
}

func (t *Tracker) whyNot(poller string) string {
	if t.CannotPoll == nil {
		return ""
	}
	return t.CannotPoll(poller)
}

// machine is the device as the table has it.
func (d *device) machine(v verdict, roster *fleet.Roster, links *topology, now time.Time) *fleetv1.Machine {
	s := d.source
	m := &fleetv1.Machine{
		Id: d.id, Name: s.GetName(), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.newest.address,
		Polled: &fleetv1.PolledDevice{
			EveryMs: s.GetEveryMs(), Pollers: d.pollers, Unpolled: v.unpolled, Links: links.linked(d.id), Added: cmp.Or(s.GetAdded(), d.met.Time.UnixMilli()),
			IsSource: d.set != nil,
			Record: &fleetv1.AgentlessRecord{
				Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Poller: roster.Machine(v.poller).GetName(), Reason: v.reason,
				Class: links.class(d.id), Actions: source.KindOf(s.GetKind()).GetActions(),
			},
		},
	}
	if d.set != nil {
		m.Polled.MaxDevices, m.Polled.Record.Actions = uint32(d.set.limit), nil // jobs act on its devices
	}
	switch v.state {
	case agentlessv1.PollState_POLL_STATE_ONLINE:
		m.Presence = fleetv1.Presence_PRESENCE_ONLINE
		m.Since = v.time.UnixMilli()
		m.Polled.Record.Reason = ""
	case agentlessv1.PollState_POLL_STATE_OFFLINE:
		m.Presence, m.Since = fleetv1.Presence_PRESENCE_OFFLINE, v.time.UnixMilli()
	default:
		m.Since = now.UnixMilli()
	}
	if d.shown != nil && m.GetPresence() == d.shown.GetPresence() {
		m.Since = d.shown.GetSince()
	}
	return m
}
