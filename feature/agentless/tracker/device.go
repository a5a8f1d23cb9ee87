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
	// deliverySlack is how long a poll may be delayed by a change of poller and by its delivery.
	deliverySlack = 20 * time.Second
	// defaultTimeout is assumed for a source that sets no timeout. No kind takes longer.
	defaultTimeout = time.Minute
	// gracePeriod is how long a device may lack a poller without counting as unpolled, after its
	// source was changed or this controller started.
	gracePeriod = 30 * time.Second
	// recheckInterval is how often the reason why a device has no fresh poll is worked out again.
	recheckInterval = 5 * time.Second
)

// device is the state of one source. That is the state of the single device that the source polls,
// or of a broker or account with a device set (its sensors or virtual machines). Tracker.mu guards
// it.
type device struct {
	id     string
	source signed.Source
	// firstRevision is the first revision of the source that this controller has seen since it
	// started.
	firstRevision *document.Version
	// pollers has the NodeIDs of the machines that may poll the source.
	pollers []string
	// assignedAt is when this controller learnt of the current revision and pollers.
	assignedAt time.Time
	// reportInterval is how often a poller reports the device. A poll is fresh until it is
	// staleAfter old.
	reportInterval, staleAfter time.Duration
	// lastPollBy has the newest poll of each poller, by NodeID. newestPoll is the newest of them
	// all.
	lastPollBy map[string]pollResult
	newestPoll pollResult
	// readableBy is parallel to the trust log's list of technicians. It is true for each technician
	// who may read the source and is not an admin.
	readableBy []bool
	// row is the device's entry in the controller's list of devices. It was built from rowInput.
	row      *fleetv1.Machine
	rowInput rowInput
	// set is nil unless the source has a device set.
	set *deviceSet
}

// pollResult is the part of a poll that concerns the device's state.
type pollResult struct {
	state                   agentlessv1.PollState
	poller, reason, address string
	time                    time.Time
}

// setSource installs a revision of the source and its pollers. If the kind or the target has
// changed, the earlier polls are forgotten.
func (d *device) setSource(s signed.Source, pollers []string, now time.Time) {
	if s.Source == d.source.Source && slices.Equal(pollers, d.pollers) {
		return
	}

	if s.GetKind() != d.source.GetKind() || s.GetTarget() != d.source.GetTarget() {
		d.lastPollBy = map[string]pollResult{}
		d.newestPoll = pollResult{}
	}
	d.set = d.set.forRevision(d.source.Source, s.Source)

	// 0 if the kind has no timeout
	timeout, _ := time.ParseDuration(source.OptionValue(source.KindOf(s.GetKind()), s.Source, "timeout"))
	d.source = s
	d.pollers = pollers
	d.assignedAt = now
	d.reportInterval = min(source.Interval(s.Source), source.RepeatInterval)
	d.staleAfter = d.reportInterval*5/2 + cmp.Or(timeout, defaultTimeout) + deliverySlack
}

// recordPoll records the state that a poller has reported, and schedules a rebuild of the table if
// that may change a row. The caller holds t.mu.
func (t *Tracker) recordPoll(poller string, reported catalog.Poll, now time.Time) {
	d := t.deviceOrSource(reported.GetDevice())
	switch {
	// Ignore a poll of an unknown device, a poll without a state, and a poll by a former poller.
	case d == nil || reported.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || !slices.Contains(d.pollers, poller):
		return
	case d.id != reported.GetDevice(): // the poll is of a device in the source's set
		changed := d.set.recordPoll(reported, now)
		if changed {
			t.setsChanged = true
		}
		return
	// This poller has already reported a newer poll.
	case reported.Time.Before(d.lastPollBy[poller].time):
		return
	}

	previous := d.newestPoll
	p := pollResult{
		state: reported.GetState(), poller: poller, reason: catalog.SanitiseText(reported.GetReason()),
		address: cmp.Or(addressOf(reported), previous.address), time: reported.Time,
	}
	d.lastPollBy[poller] = p
	if !p.time.Before(previous.time) {
		d.newestPoll = p
		if d.set != nil {
			d.set.recordOmitted(reported)
		}
	}

	// A poll that is stale on arrival changes no row. It shows that the poller is still delivering
	// its backlog.
	if now.Sub(p.time) >= d.staleAfter {
		t.ensureSender(poller).lastStalePoll = now
		return
	}

	previous.time = p.time // a poll that differs only in its time changes no row
	if p != previous || d.row.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED {
		t.tableDue = now
	}
}

// deviceOrSource returns the device with the given ID. If the ID belongs to a device set, it
// returns the source of that set. It returns nil for an unknown ID. The caller holds t.mu.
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

// stateDecision is the poll that decides a device's state. If the state is unknown, the poll may
// have only a reason.
type stateDecision struct {
	pollResult
	// unpolled is set if no poller polls the device. It is not set while a poll is still expected.
	unpolled bool
}

// decideState works out the state of a device. If the outcome will change at a known time, it
// schedules a rebuild of the table for that time. The caller holds t.mu.
func (t *Tracker) decideState(d *device, roster *fleet.Roster, now time.Time) stateDecision {
	// Collect the fresh polls, and what is known of each poller.
	var unableReasons []string
	// The constant capacities keep these slices on the stack.
	names, fresh := make([]string, 0, source.MaxPollers), make([]pollResult, 0, source.MaxPollers)
	waitingSince := d.assignedAt
	ablePollers := 0
	latePoller := ""

	// A poller counts as able if it is not offline, and either has a fresh poll or has given no
	// reason why it cannot poll. The wait for a poll starts anew when an able poller comes online.
	for _, id := range d.pollers {
		m := roster.Machine(id)
		names = append(names, m.GetName())
		if m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			continue
		}

		p, hasPolled := d.lastPollBy[id]
		if staleAt := p.time.Add(d.staleAfter); hasPolled && now.Before(staleAt) {
			t.rebuildBy(staleAt)
			fresh = append(fresh, p)
		} else if reason := t.unableReasonOf(id); reason != "" {
			unableReasons = append(unableReasons, reason)
			continue
		}

		ablePollers++
		sender := t.ensureSender(id)
		if backlogEnd := sender.lastStalePoll.Add(d.staleAfter); now.Before(backlogEnd) {
			t.rebuildBy(backlogEnd)
			latePoller = m.GetName()
		}
		if onlineSince := time.UnixMilli(m.GetSince()); onlineSince.After(waitingSince) {
			waitingSince = onlineSince
		}
	}

	if len(fresh) > 0 {
		return t.chooseFreshPoll(d, fresh, now)
	}

	// Without a fresh poll the state is unknown. Find the reason that helps the user most.
	t.rebuildBy(now.Add(recheckInterval))
	pollerNames := strings.Join(names, ", ")
	wasUnpolled := d.row.GetPolled().GetUnpolled() // this lasts until there is a fresh poll
	unknown := func(unpolled bool, format string, args ...any) stateDecision {
		return stateDecision{pollResult{reason: fmt.Sprintf(format, args...)}, wasUnpolled || unpolled}
	}

	// The grace period applies only while there has been no poll since the source or its pollers
	// last changed.
	graceOver := true
	if graceEnd := d.assignedAt.Add(gracePeriod); d.newestPoll.time.Before(d.assignedAt) && now.Before(graceEnd) {
		t.rebuildBy(graceEnd)
		graceOver = false
	}

	overdueAt := waitingSince.Add(d.staleAfter)
	switch {
	case len(d.pollers) == 0 && len(d.source.GetPollers()) == 0:
		return unknown(graceOver, "no poller: site %s has no gateway", d.source.GetSite())
	case len(d.pollers) == 0:
		return unknown(graceOver, "no poller: those that the source names are revoked or private")
	case ablePollers == 0 && len(unableReasons) > 0:
		return unknown(graceOver, "%s", strings.Join(unableReasons, "; "))
	case ablePollers == 0 && len(names) == 1:
		return unknown(graceOver, "its poller %s is offline", pollerNames)
	case ablePollers == 0:
		return unknown(graceOver, "its pollers %s are offline", pollerNames)
	case slices.ContainsFunc(d.pollers, t.lastBatchRefused):
		return unknown(false, "controller %s cannot store the polls; warren status there says why", roster.Machine(roster.GetSelf()).GetName())
	case latePoller != "":
		return unknown(false, "%s is still delivering older polls", latePoller)
	case now.Before(overdueAt):
		t.rebuildBy(overdueAt)
		return unknown(false, "waiting for a poll by %s", pollerNames)
	case d.newestPoll.time.IsZero():
		return unknown(true, "no poll has been reported by %s", pollerNames)
	}
	return unknown(true, "the last poll is too old: nothing has come from %s since %s", pollerNames, d.newestPoll.time.UTC().Format("2006-01-02 15:04 MST"))
}

// chooseFreshPoll picks the deciding poll among the fresh polls of several pollers. That is the
// newest poll, unless another poller has found a better state within about one interval. The reason
// is that pollers poll at the same time when they are cut off from each other, and one of them may
// be cut off from the device too. The caller holds t.mu.
func (t *Tracker) chooseFreshPoll(d *device, fresh []pollResult, now time.Time) stateDecision {
	best := slices.MaxFunc(fresh, func(a, b pollResult) int { return a.time.Compare(b.time) })
	for _, p := range fresh {
		isBetter := p.state < best.state // the order is online, offline, unknown
		countsUntil := p.time.Add(d.reportInterval*5/4 + 2*time.Second)
		if isBetter && now.Before(countsUntil) {
			t.rebuildBy(countsUntil)
			best = p
		}
	}
	// A state beyond offline means that the poller has reported that it cannot poll the device.
	return stateDecision{pollResult: best, unpolled: best.state > agentlessv1.PollState_POLL_STATE_OFFLINE}
}

// lastBatchRefused reports whether the telemetry program has refused the last batch of samples from
// a poller, given by its NodeID. The caller holds t.mu.
func (t *Tracker) lastBatchRefused(poller string) bool {
	sender := t.senders[poller]
	return sender != nil && sender.lastBatchRefused
}

func (t *Tracker) unableReasonOf(poller string) string {
	if t.UnableReasonOf == nil {
		return ""
	}
	return t.UnableReasonOf(poller)
}

// rowInput has every value that can change a row, apart from the row's lists of pollers and links.
type rowInput struct {
	source                         *agentlessv1.Source
	state                          agentlessv1.PollState
	unpolled                       bool
	poller, reason, address, class string
}

// updateRow rebuilds the row if its input has changed. If the new row equals the old one, the old
// pointer stays.
func (d *device) updateRow(decision stateDecision, roster *fleet.Roster, links *topology, now time.Time) {
	input := rowInput{d.source.Source, decision.state, decision.unpolled, roster.Machine(decision.poller).GetName(), decision.reason, d.newestPoll.address, links.classOf(d.id)}
	if old := d.row.GetPolled(); input == d.rowInput && slices.Equal(old.GetPollers(), d.pollers) && slices.Equal(old.GetLinks(), links.linkedTo(d.id)) {
		return
	}

	d.rowInput = input
	if row := d.newRow(decision, roster, links, now); !proto.Equal(row, d.row) {
		d.row = row
	}
}

// newRow builds the device's row. The row's Since changes only when its Presence does.
func (d *device) newRow(decision stateDecision, roster *fleet.Roster, links *topology, now time.Time) *fleetv1.Machine {
	s := d.source
	m := &fleetv1.Machine{
		Id: d.id, Name: s.GetName(), Role: fleet.RoleAgentless, Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Address: d.newestPoll.address,
		Polled: &fleetv1.PolledDevice{
			EveryMs: s.GetEveryMs(), Pollers: d.pollers, Unpolled: decision.unpolled, Links: links.linkedTo(d.id), Added: cmp.Or(s.GetAdded(), d.firstRevision.Time.UnixMilli()),
			IsSource: d.set != nil,
			Record: &fleetv1.AgentlessRecord{
				Source: s.GetName(), Kind: s.GetKind(), Target: s.GetTarget(), Poller: roster.Machine(decision.poller).GetName(), Reason: decision.reason,
				Class: links.classOf(d.id), Actions: source.KindOf(s.GetKind()).GetActions(),
			},
		},
	}

	if d.set != nil {
		m.Polled.MaxDevices = uint32(d.set.maxDevices)
		m.Polled.Record.Actions = nil // jobs act on the devices of the set
	}

	switch decision.state {
	case agentlessv1.PollState_POLL_STATE_ONLINE:
		m.Presence = fleetv1.Presence_PRESENCE_ONLINE
		m.Since = decision.time.UnixMilli()
		m.Polled.Record.Reason = ""
	case agentlessv1.PollState_POLL_STATE_OFFLINE:
		m.Presence = fleetv1.Presence_PRESENCE_OFFLINE
		m.Since = decision.time.UnixMilli()
	default:
		m.Since = now.UnixMilli()
	}

	if d.row != nil && m.GetPresence() == d.row.GetPresence() {
		m.Since = d.row.GetSince()
	}
	return m
}
