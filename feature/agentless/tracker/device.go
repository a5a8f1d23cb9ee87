package tracker

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/source"
)

const (
	// deliverySlack is how long a take-over and a delivery may delay a poll.
	deliverySlack = 20 * time.Second
	// defaultTimeout is assumed for a source that sets no timeout. No kind takes longer.
	defaultTimeout = time.Minute
	// settleTime is how long a device may lack a poller without counting as unpolled, after its
	// source was changed or this controller started.
	settleTime = 30 * time.Second
	// recheckEvery is how often the reason why a device has no fresh poll is worked out again.
	recheckEvery = 5 * time.Second
)

// device is the state of one source: of its single device, or of the broker or account behind which
// its device set lies. Tracker.mu guards it.
type device struct {
	id     string
	source signed.Source
	// firstRevision is the first revision of the source that this controller has seen since it
	// started.
	firstRevision *document.Version
	// pollers are NodeIDs.
	pollers []string
	// expectedSince is since when this controller has known the source and its pollers as they are
	// now.
	expectedSince time.Time
	// reportEvery is how often a poller reports the device. A poll is stale after pollLife.
	reportEvery, pollLife time.Duration
	// polls has the newest poll of each poller, by NodeID, and newest is the newest of them.
	polls  map[string]poll
	newest poll
	// readBy has an entry for each technician of the trust log, which is true for those who may
	// read the source and are no admins.
	readBy []bool
	// row is the device's row in the table, which was built from rowInput.
	row      *fleetv1.Machine
	rowInput rowInput
	// set is nil unless the source has a device set.
	set *deviceSet
}

// poll is what a poll says of a device's state.
type poll struct {
	state                   agentlessv1.PollState
	poller, reason, address string
	time                    time.Time
}

// setSource takes over a revision of the source and its pollers. Polls of another kind or target
// are forgotten.
func (d *device) setSource(s signed.Source, pollers []string, now time.Time) {
	if s.Source == d.source.Source && slices.Equal(pollers, d.pollers) {
		return
	}
	if s.GetKind() != d.source.GetKind() || s.GetTarget() != d.source.GetTarget() {
		d.polls = map[string]poll{}
		d.newest = poll{}
	}
	d.set = d.set.forRevision(d.source.Source, s.Source)
	timeout, _ := time.ParseDuration(source.Value(source.KindOf(s.GetKind()), s.Source, "timeout")) // 0 where it has none
	d.source = s
	d.pollers = pollers
	d.expectedSince = now
	d.reportEvery = min(source.Every(s.Source), source.RepeatEvery)
	d.pollLife = d.reportEvery*5/2 + cmp.Or(timeout, defaultTimeout) + deliverySlack
}

// recordPoll records the state that a poller has reported, and has the table rebuilt if that may
// change a row. The caller holds t.mu.
func (t *Tracker) recordPoll(poller string, reported catalog.Poll, now time.Time) {
	d := t.deviceOrSource(reported.GetDevice())
	switch {
	case d == nil || reported.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || !slices.Contains(d.pollers, poller):
		return
	case d.id != reported.GetDevice(): // it is about a device of the source's set
		changed := d.set.recordPoll(reported, now)
		if changed {
			t.setsChanged = true
		}
		return
	case reported.Time.Before(d.polls[poller].time):
		return
	}
	previous := d.newest
	p := poll{
		state: reported.GetState(), poller: poller, reason: catalog.Text(reported.GetReason()),
		address: cmp.Or(addressOf(reported), previous.address), time: reported.Time,
	}
	d.polls[poller] = p
	if !p.time.Before(previous.time) {
		d.newest = p
		if d.set != nil {
			d.set.recordOmitted(reported)
		}
	}
	if now.Sub(p.time) >= d.pollLife {
		t.ensureSender(poller).lastStalePoll = now
		return
	}
	previous.time = p.time // a poll that differs only in its time changes no row
	if p != previous || d.row.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED {
		t.tableDue = now
	}
}

// deviceOrSource returns the device with an ID, or else the source to whose device set that ID can
// belong, or nil. The caller holds t.mu.
func (t *Tracker) deviceOrSource(id string) *device {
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

// verdict is the poll that decides a device's state. If the state is unknown, the poll may have
// only a reason.
type verdict struct {
	poll
	// unpolled tells that no poller polls the device, as opposed to a poll being merely awaited.
	unpolled bool
}

// judge works out the state of a device. Wherever the outcome depends on a moment that is still to
// come, it has the table rebuilt at that moment. The caller holds t.mu.
func (t *Tracker) judge(d *device, roster *fleet.Roster, now time.Time) verdict {
	var unableReasons []string
	names, fresh := make([]string, 0, source.MaxPollers), make([]poll, 0, source.MaxPollers) // on the stack
	waitingSince := d.expectedSince
	ablePollers := 0
	latePoller := ""
	for _, id := range d.pollers {
		m := roster.Machine(id)
		names = append(names, m.GetName())
		if m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			continue
		}
		p, hasPolled := d.polls[id]
		if staleAt := p.time.Add(d.pollLife); hasPolled && now.Before(staleAt) {
			t.rebuildBy(staleAt)
			fresh = append(fresh, p)
		} else if why := t.whyCannotPoll(id); why != "" {
			unableReasons = append(unableReasons, why)
			continue
		}
		ablePollers++
		sender := t.ensureSender(id)
		if caughtUpAt := sender.lastStalePoll.Add(d.pollLife); now.Before(caughtUpAt) {
			t.rebuildBy(caughtUpAt)
			latePoller = m.GetName()
		}
		if onlineSince := time.UnixMilli(m.GetSince()); onlineSince.After(waitingSince) {
			waitingSince = onlineSince
		}
	}
	if len(fresh) > 0 {
		return t.judgeFresh(d, fresh, now)
	}
	t.rebuildBy(now.Add(recheckEvery))
	pollerNames := strings.Join(names, ", ")
	wasUnpolled := d.row.GetPolled().GetUnpolled() // which lasts until there is a fresh poll
	unknown := func(unpolled bool, format string, args ...any) verdict {
		return verdict{poll{reason: fmt.Sprintf(format, args...)}, wasUnpolled || unpolled}
	}
	settled := true
	if settledAt := d.expectedSince.Add(settleTime); d.newest.time.Before(d.expectedSince) && now.Before(settledAt) {
		t.rebuildBy(settledAt)
		settled = false
	}
	overdueAt := waitingSince.Add(d.pollLife)
	switch {
	case len(d.pollers) == 0 && len(d.source.GetPollers()) == 0:
		return unknown(settled, "no poller: site %s has no gateway", d.source.GetSite())
	case len(d.pollers) == 0:
		return unknown(settled, "no poller: those that the source names are revoked or private")
	case ablePollers == 0 && len(unableReasons) > 0:
		return unknown(settled, "%s", strings.Join(unableReasons, "; "))
	case ablePollers == 0 && len(names) == 1:
		return unknown(settled, "its poller %s is offline", pollerNames)
	case ablePollers == 0:
		return unknown(settled, "its pollers %s are offline", pollerNames)
	case slices.ContainsFunc(d.pollers, t.lastBatchRefused):
		return unknown(false, "controller %s cannot store the polls; warren status there says why", roster.Machine(roster.GetSelf()).GetName())
	case latePoller != "":
		return unknown(false, "%s is still delivering older polls", latePoller)
	case now.Before(overdueAt):
		t.rebuildBy(overdueAt)
		return unknown(false, "waiting for a poll by %s", pollerNames)
	case d.newest.time.IsZero():
		return unknown(true, "no poll has been reported by %s", pollerNames)
	}
	return unknown(true, "the last poll is too old: nothing has come from %s since %s", pollerNames, d.newest.time.UTC().Format("2006-01-02 15:04 MST"))
}

// judgeFresh picks the deciding poll among the fresh polls of several pollers. That is the newest,
// unless another poller has found a better state within about one interval: of pollers that are
// cut off from each other, one may be cut off from the device too. The caller holds t.mu.
func (t *Tracker) judgeFresh(d *device, fresh []poll, now time.Time) verdict {
	best := slices.MaxFunc(fresh, func(a, b poll) int { return a.time.Compare(b.time) })
	for _, p := range fresh {
		isBetter := p.state < best.state // the order is online, offline, unknown
		countsUntil := p.time.Add(d.reportEvery*5/4 + 2*time.Second)
		if isBetter && now.Before(countsUntil) {
			t.rebuildBy(countsUntil)
			best = p
		}
	}
	return verdict{poll: best, unpolled: best.state > agentlessv1.PollState_POLL_STATE_OFFLINE}
}

// lastBatchRefused reports whether the telemetry program has refused the last batch of the poller
// with a NodeID. The caller holds t.mu.
func (t *Tracker) lastBatchRefused(poller string) bool {
	sender := t.senders[poller]
	return sender != nil && sender.refused
}

func (t *Tracker) whyCannotPoll(poller string) string {
	if t.CannotPoll == nil {
		return ""
	}
	return t.CannotPoll(poller)
}

// rowInput is all that can change a row, apart from its lists of pollers and links.
type rowInput struct {
	source                         *agentlessv1.Source
	state                          agentlessv1.PollState
	unpolled                       bool
	poller, reason, address, class string
}

// updateRow builds the row again only if its input has changed, and keeps an equal row's pointer.
func (d *device) updateRow(v verdict, roster *fleet.Roster, links *topology, now time.Time) {
	input := rowInput{d.source.Source, v.state, v.unpolled, roster.Machine(v.poller).GetName(), v.reason, d.newest.address, links.class(d.id)}
	if was := d.row.GetPolled(); input == d.rowInput && slices.Equal(was.GetPollers(), d.pollers) && slices.Equal(was.GetLinks(), links.linked(d.id)) {
		return
	}
	d.rowInput = input
	if row := d.newRow(v, roster, links, now); !proto.Equal(row, d.row) {
		d.row = row
	}
}

// newRow builds the device's row for a verdict. Since stays as it was while the presence does.
func (d *device) newRow(v verdict, roster *fleet.Roster, links *topology, now time.Time) *fleetv1.Machine {
	s := d.source
	m := &fleetv1.Machine{
		Id: d.id, Name: s.GetName(), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.newest.address,
		Polled: &fleetv1.PolledDevice{
			EveryMs: s.GetEveryMs(), Pollers: d.pollers, Unpolled: v.unpolled, Links: links.linked(d.id), Added: cmp.Or(s.GetAdded(), d.firstRevision.Time.UnixMilli()),
			IsSource: d.set != nil,
			Record: &fleetv1.AgentlessRecord{
				Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Poller: roster.Machine(v.poller).GetName(), Reason: v.reason,
				Class: links.class(d.id), Actions: source.KindOf(s.GetKind()).GetActions(),
			},
		},
	}
	if d.set != nil {
		m.Polled.MaxDevices = uint32(d.set.limit)
		m.Polled.Record.Actions = nil // jobs act on the devices of the set
	}
	switch v.state {
	case agentlessv1.PollState_POLL_STATE_ONLINE:
		m.Presence = fleetv1.Presence_PRESENCE_ONLINE
		m.Since = v.time.UnixMilli()
		m.Polled.Record.Reason = ""
	case agentlessv1.PollState_POLL_STATE_OFFLINE:
		m.Presence = fleetv1.Presence_PRESENCE_OFFLINE
		m.Since = v.time.UnixMilli()
	default:
		m.Since = now.UnixMilli()
	}
	if d.row != nil && m.GetPresence() == d.row.GetPresence() {
		m.Since = d.row.GetSince()
	}
	return m
}
