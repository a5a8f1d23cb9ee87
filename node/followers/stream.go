package followers

import (
	"bytes"
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/view"
)

// A controller keeps each member up to date through a stream of View messages. Each message has
// only what the member lacks of:
//
//   - the trust log (admissions of machines, later changes, revocations) and the policy;
//   - facts, which are machines' signed keys and endpoints;
//   - formats, the newest data version that each machine reads;
//   - in a large mesh, presence (who is online) and the audit log's signed checkpoints.
//
// There are three kinds of stream:
//
//   - In a small mesh all members gossip with each other, and a stream carries neither presence nor
//     checkpoints (pooled is false).
//   - In a large mesh a member gossips only within a small group, its pool (pooled is true). The
//     stream to a member that must know of all machines watches every update itself (wanted is nil).
//   - An ordinary device of a large mesh subscribes to a few machines (wanted lists them), and the
//     Hub wakes its stream when an update concerns one of them.

const (
	// Updates that are not urgent for a device reach it with the next periodic flush. The time
	// between flushes is flushIntervalPerDevice times the number of devices, so that they cost a
	// controller the same in any mesh.
	flushIntervalPerDevice = 60 * time.Millisecond
	minFlushInterval       = 30 * time.Second
	maxFlushInterval       = 4 * time.Minute // jitter stretches it to at most five minutes
	// maxWanted bounds the machines that a member may subscribe to. It is well above what members
	// need.
	maxWanted = 4096
)

// feedCursors holds, for each feed of updates, the counter up to which it has been read.
type feedCursors struct {
	facts, formats, presence uint64
	// keptRevocations is for reports of revocations that only some members can still verify, after
	// a controller's restore.
	keptRevocations uint64
}

// stream sends a controller's updates to one member, and tracks what the member already has.
type stream struct {
	hub    *Hub
	member identity.NodeID
	pooled bool // the member gossips only in a small pool, and needs presence and checkpoints from here
	// presence is the table that the member is sent.
	presence *heartbeat.Table
	// wanted lists the machines that the member subscribes to, sorted. It is nil for a member that
	// is sent everything.
	wanted []identity.NodeID
	woken  chan struct{}

	memberHas   view.Held // how much of the log and which policy the member has
	cursors     feedCursors
	commonCount int        // the length of Hub.common at the last message
	sentLog     *trust.Log // the member has this log's revocations; nil before the first message
	checkpoints []*warrenv1.Statement
	sentCluster view.Now // only its leader, voters and revision, as they were sent
}

// Serve sends a member what it lacks, and then every update, until ctx ends or send fails. It also
// ends when allowed, which rechecks the member's access after each update, returns an error.
func (h *Hub) Serve(ctx context.Context, member identity.NodeID, req *warrenv1.FollowRequest, allowed func() error, send func(*warrenv1.View) error) error {
	s, err := h.newStream(member, req)
	if err != nil {
		return err
	}

	if s.wanted != nil {
		h.mu.Lock()
		h.devices[s] = struct{}{}
		h.mu.Unlock()
		defer func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			delete(h.devices, s)
		}()
	}

	for flush := false; ctx.Err() == nil; {
		wait := s.watchUpdates()
		v, hasUpdates := s.nextMessage(flush)
		if hasUpdates {
			if req.GetFormat() < command.Previous && len(v.GetEntries()) > 0 && len(v.GetRevocations()) > 0 {
				// An outdated member discards a whole message for one entry that it cannot read.
				if err := send(&warrenv1.View{Revocations: v.GetRevocations(), Formats: v.GetFormats()}); err != nil {
					return err
				}
			}
			if err := send(v); err != nil {
				return err
			}
		}

		if !v.GetMore() { // wait only after the last part of a long log
			flush = wait(ctx)
		}
		if err := allowed(); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// newStream returns a stream that starts from the state that the member reports in req.
func (h *Hub) newStream(member identity.NodeID, req *warrenv1.FollowRequest) (*stream, error) {
	s := &stream{hub: h, member: member, pooled: req.GetPooled(), woken: make(chan struct{}, 1), memberHas: view.Held{
		Entries: req.GetEntries(), Policy: view.Hash(req.GetPolicy()),
		Changes: req.GetChanges(), LastChange: view.Hash(req.GetLastChange()),
	}}
	s.presence = h.cfg.Presence
	if h.cfg.View.Now().Log.IsController(member) {
		s.presence = h.cfg.Attending // only what this controller knows at first hand
	}

	if n := s.memberHas.Entries; n > 0 && !h.cfg.View.Now().Log.Contains(view.Hash(req.GetHead()), n-1) {
		s.memberHas.Entries = 0 // its log is ahead or has diverged, so it gets the whole log to compare
	}
	if digest, version := h.cfg.View.Facts().Digest(); bytes.Equal(req.GetFactsDigest(), digest[:]) {
		s.cursors.facts = version // it has all current facts
	}

	if !s.pooled || len(req.GetWanted()) == 0 {
		return s, nil
	}
	s.wanted = []identity.NodeID{member}
	for _, id := range req.GetWanted() {
		if len(id) != len(member) || len(s.wanted) > maxWanted {
			return nil, fault.New(fault.Invalid, "a member may ask for at most %d machines, each by its id of %d bytes", maxWanted, len(member))
		}
		s.wanted = append(s.wanted, identity.NodeID(id))
	}
	s.wanted = mesh.Sorted(s.wanted)
	return s, nil
}

// watchUpdates returns a function that waits for an update made after this call, or for the
// periodic flush. The function reports whether the flush is due.
func (s *stream) watchUpdates() func(context.Context) (flush bool) {
	h := s.hub
	var viewChanged, facts, formats, presence <-chan struct{}
	if s.wanted == nil {
		viewChanged = h.cfg.View.Watch()
		facts = h.cfg.View.Facts().Watch()
		formats = h.cfg.View.WatchFormats()
		if s.pooled {
			presence = s.presence.Watch()
		}
	}

	flushInterval := min(max(h.scaleByDevices(flushIntervalPerDevice), minFlushInterval), maxFlushInterval)
	return func(ctx context.Context) bool {
		var flush <-chan time.Time
		if s.pooled {
			if s.wanted == nil {
				flushInterval = minFlushInterval
			}
			flush = time.After(retry.Jitter(flushInterval))
		}

		// Presence and a large mesh's facts change often, so they are batched for a moment.
		select {
		case <-flush:
			return true
		case <-ctx.Done():
		case <-s.woken:
		case <-viewChanged:
		case <-formats:
		case <-presence:
			retry.PauseOrWake(ctx, batchDelay, viewChanged)
		case <-facts:
			if s.pooled {
				retry.PauseOrWake(ctx, batchDelay, viewChanged)
			}
		}
		return false
	}
}

// nextMessage returns a View with what the member lacks, and whether there is anything to send.
func (s *stream) nextMessage(flush bool) (message *warrenv1.View, hasUpdates bool) {
	cfg := s.hub.cfg
	first := s.sentLog == nil
	snapshot := cfg.View.Now()
	message = cfg.View.Newer(s.memberHas)
	if s.wanted != nil {
		// Subscribing devices are told the debounced leader, and so miss brief changes.
		s.hub.mu.Lock()
		snapshot.Leader = s.hub.leader.announced
		s.hub.mu.Unlock()
		message.Leader = slices.Clone(snapshot.Leader[:])
	}

	// The message has all revocations so far. Where possible, send only the new ones.
	mayOmitSent := s.pooled || snapshot.Log == s.sentLog
	if !first && !message.GetMore() && mayOmitSent {
		message.Revocations = revocationsSince(snapshot.Log, s.sentLog)
	}
	s.memberHas.Entries = message.GetFromSequence() + uint64(len(message.GetEntries()))

	// A restored controller's log may differ from the member's. Any part of the first message may
	// show that, so each part carries the signed notice of the restore.
	if first && cfg.Resumed != nil {
		message.Resumed, message.RestoreDetails = cfg.Resumed()
		message.DiscardsNewer = cfg.DiscardsNewer
		message.AwaitsMembers = cfg.AwaitsMembers != nil && cfg.AwaitsMembers()
	}
	if message.GetMore() { // facts and presence have to wait for the rest of the log
		return message, true
	}

	s.addMachineUpdates(message, snapshot.Log)
	includesNonUrgent := flush || s.wanted == nil
	if s.pooled && (first || includesNonUrgent) {
		if newest := cfg.Checkpoints(); !slices.Equal(newest, s.checkpoints) {
			message.Checkpoints = newest
			s.checkpoints = newest
		}
	}
	if first {
		// This controller's format is always included, since only the first release sends none.
		message.Formats = append(message.Formats, &warrenv1.MemberFormat{Node: cfg.Self[:], Format: view.Format, Time: time.Now().UnixMilli()})
	}

	// A new Raft revision alone is not urgent.
	revisionIsDue := snapshot.Revision != s.sentCluster.Revision && includesNonUrgent
	clusterChanged := snapshot.Leader != s.sentCluster.Leader || !slices.Equal(snapshot.Voters, s.sentCluster.Voters) || revisionIsDue
	hasUpdates = first || clusterChanged || hasContent(message)
	if hasUpdates {
		s.sentCluster = view.Now{Leader: snapshot.Leader, Voters: snapshot.Voters, Revision: snapshot.Revision}
	}

	// Remember what the member has once this message arrives.
	s.sentLog = snapshot.Log
	s.memberHas.Changes = snapshot.Log.Changed() // the number of changes
	s.memberHas.LastChange = snapshot.Log.LastChange()
	s.memberHas.Policy, _ = snapshot.Log.Policy()
	return message, hasUpdates
}

// hasContent reports whether v carries any records, policy or data about machines.
func hasContent(v *warrenv1.View) bool {
	ofLog := len(v.GetEntries()) + len(v.GetRevocations()) + len(v.GetChanges()) + len(v.GetPolicy())
	ofMachines := len(v.GetFacts()) + len(v.GetFormats()) + len(v.GetPresence())
	return ofLog+ofMachines+len(v.GetCheckpoints())+len(v.GetKeptElsewhere()) > 0
}

// addMachineUpdates adds to v the facts, formats and presence that the member has not been sent.
func (s *stream) addMachineUpdates(v *warrenv1.View, log *trust.Log) {
	cfg := s.hub.cfg
	machineFilter := s.wanted
	if machineFilter == nil {
		v.Facts, s.cursors.facts = cfg.View.Facts().Since(s.cursors.facts)
	} else {
		s.hub.mu.Lock()
		common := s.hub.common // controllers and relays, which concern everybody
		s.hub.mu.Unlock()
		if len(common) != s.commonCount { // a new relay's facts may be older than the last message
			s.commonCount = len(common)
			s.cursors = feedCursors{}
		}
		machineFilter = mesh.Sorted(slices.Concat(machineFilter, common))
		v.Facts, s.cursors.facts = cfg.View.Facts().OfSince(machineFilter, s.cursors.facts)
	}

	if s.pooled {
		v.Presence, s.cursors.presence = s.presence.Since(s.cursors.presence, machineFilter)
	}

	t, hasTechnician := log.TechnicianOfNode(s.member)
	isAdmin := t.Admin && !t.Revoked
	isTechnician := hasTechnician && !t.Revoked

	// Only admins and controllers are told of revocations that just some members can verify.
	if isAdmin || log.IsController(s.member) {
		v.KeptElsewhere, s.cursors.keptRevocations = cfg.View.KeptElsewhere(s.cursors.keptRevocations)
	}

	if machineFilter == nil && (isTechnician || log.IsController(s.member)) {
		v.Formats, s.cursors.formats = cfg.View.Formats(s.cursors.formats)
	} else {
		v.Formats, s.cursors.formats = cfg.View.FormatsOf(log.Controllers(), s.cursors.formats)
	}
}
