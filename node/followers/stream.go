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

const (
	// Updates that are not urgent for a device reach it with the next periodic flush. The time
	// between flushes is flushIntervalPerDevice times the number of devices, so that they cost a
	// controller the same in any mesh.
	flushIntervalPerDevice = 60 * time.Millisecond
	minFlushInterval       = 30 * time.Second
	maxFlushInterval       = 4 * time.Minute // five minutes with jitter
	// maxWanted bounds the machines that a member may subscribe to. It is well above what members
	// need.
	maxWanted = 4096
)

// position holds the versions of the facts, formats, presence and kept revocations that have been
// sent.
type position struct{ facts, formats, presence, kept uint64 }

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

	memberHas   view.Held
	seen        position
	common      int        // the length of Hub.common at the last message
	sent        *trust.Log // the member has this log's revocations; nil before the first message
	checkpoints []*warrenv1.Statement
	cluster     view.Now // only its leader, voters and revision, as they were sent
}

// Serve sends a member what it lacks, then what changes, until ctx ends or allowed or send fail.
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
			if err := send(v); err != nil {
				return err
			}
		}

		if !v.GetMore() {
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
		Format: req.GetFormat(), Changes: req.GetChanges(), LastChange: view.Hash(req.GetLastChange()),
	}}
	s.presence = h.cfg.Presence
	if h.cfg.View.Now().Log.IsController(member) {
		s.presence = h.cfg.Attending
	}

	if n := s.memberHas.Entries; n > 0 && !h.cfg.View.Now().Log.Contains(view.Hash(req.GetHead()), n-1) {
		s.memberHas.Entries = 0 // its log is ahead or has diverged, so it gets the whole log to compare
	}
	if digest, version := h.cfg.View.Facts().Digest(); bytes.Equal(req.GetFactsDigest(), digest[:]) {
		s.seen.facts = version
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

	every := min(max(h.scaleByDevices(flushIntervalPerDevice), minFlushInterval), maxFlushInterval)
	return func(ctx context.Context) bool {
		var flush <-chan time.Time
		if s.pooled {
			if s.wanted == nil {
				every = minFlushInterval
			}
			flush = time.After(retry.Jitter(every))
		}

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
func (s *stream) nextMessage(flush bool) (v *warrenv1.View, hasUpdates bool) {
	cfg := s.hub.cfg
	first := s.sent == nil
	now := cfg.View.Now()
	v = cfg.View.Newer(s.memberHas)
	if s.wanted != nil {
		s.hub.mu.Lock()
		now.Leader = s.hub.leader.announced
		s.hub.mu.Unlock()
		v.Leader = slices.Clone(now.Leader[:])
	}

	mayOmitSent := s.pooled || now.Log == s.sent
	if !first && !v.GetMore() && mayOmitSent {
		v.Revocations = revocationsSince(now.Log, s.sent)
	}
	s.memberHas.Entries = v.GetFromSequence() + uint64(len(v.GetEntries()))
	if first && cfg.Resumed != nil { // sent with every part of the first view, since any may show a fork
		v.Resumed = cfg.Resumed()
		v.DiscardsNewer = cfg.DiscardsNewer
	}
	if v.GetMore() { // facts and presence have to wait for the rest of the log
		return v, true
	}

	s.addMachineUpdates(v, now.Log)
	includesNonUrgent := flush || s.wanted == nil
	if s.pooled && (first || includesNonUrgent) {
		if newest := cfg.Checkpoints(); !slices.Equal(newest, s.checkpoints) {
			v.Checkpoints = newest
			s.checkpoints = newest
		}
	}
	if first {
		// This controller's format is always included, since a first message without any format
		// marks an older controller.
		v.Formats = append(v.Formats, &warrenv1.MemberFormat{Node: cfg.Self[:], Format: view.Format, Time: time.Now().UnixMilli()})
	}

	revisionIsDue := now.Revision != s.cluster.Revision && includesNonUrgent
	clusterChanged := now.Leader != s.cluster.Leader || !slices.Equal(now.Voters, s.cluster.Voters) || revisionIsDue
	hasUpdates = first || clusterChanged || hasContent(v)
	if hasUpdates {
		s.cluster = view.Now{Leader: now.Leader, Voters: now.Voters, Revision: now.Revision}
	}

	s.sent = now.Log
	s.memberHas.Changes = now.Log.Changed()
	s.memberHas.LastChange = now.Log.LastChange()
	s.memberHas.Policy, _ = now.Log.Policy()
	return v, hasUpdates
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
	only := s.wanted
	if only == nil {
		v.Facts, s.seen.facts = cfg.View.Facts().Since(s.seen.facts)
	} else {
		s.hub.mu.Lock()
		common := s.hub.common
		s.hub.mu.Unlock()
		if len(common) != s.common { // a new relay's facts may be older than the last message
			s.common = len(common)
			s.seen = position{}
		}
		only = mesh.Sorted(slices.Concat(only, common))
		v.Facts, s.seen.facts = cfg.View.Facts().OfSince(only, s.seen.facts)
	}

	if s.pooled {
		v.Presence, s.seen.presence = s.presence.Since(s.seen.presence, only)
	}

	t, hasTechnician := log.TechnicianOfNode(s.member)
	isAdmin := t.Admin && !t.Revoked
	isTechnician := hasTechnician && !t.Revoked
	if isAdmin || log.IsController(s.member) {
		v.KeptElsewhere, s.seen.kept = cfg.View.KeptElsewhere(s.seen.kept)
	}

	switch {
	case only != nil:
		v.Formats, s.seen.formats = cfg.View.FormatsOf(only, s.seen.formats)
	case isTechnician || log.IsController(s.member) || s.pooled:
		v.Formats, s.seen.formats = cfg.View.Formats(s.seen.formats)
	case s.memberHas.Format >= command.PoolsSince: // it has to learn when all controllers support pools
		v.Formats, s.seen.formats = cfg.View.FormatsOf(log.Controllers(), s.seen.formats)
	}
}
