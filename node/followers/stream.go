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
	// News that is not urgent for a device reaches it with the next beat. The time between beats is
	// beatEach times the number of devices, so that they cost a controller the same in any mesh.
	beatEach     = 60 * time.Millisecond
	shortestBeat = 30 * time.Second
	longestBeat  = 4 * time.Minute // five with its jitter
	// mostWanted is well above what a plan asks for.
	mostWanted = 4096
)

// position holds the versions of the facts, formats, presence and kept revocations that have been sent.
type position struct{ facts, formats, presence, kept uint64 }

// stream is one member that follows.
type stream struct {
	hub    *Hub
	member identity.NodeID
	pooled bool
	// presence is the table that the member is sent.
	presence *heartbeat.Table
	// wanted is sorted, and nil for a member that is sent everything.
	wanted []identity.NodeID
	woken  chan struct{}

	held        view.Held
	seen        position
	common      int        // the length of Hub.common at the last message
	sent        *trust.Log // whose revocations the member has; nil before the first message
	checkpoints []*warrenv1.Statement
	cluster     view.Now // only its leader, voters and revision, as they were sent
}

// Serve sends a member what it lacks, then what changes, until ctx ends or allowed or send fail.
func (h *Hub) Serve(ctx context.Context, member identity.NodeID, req *warrenv1.FollowRequest, allowed func() error, send func(*warrenv1.View) error) error {
	s, err := h.open(member, req)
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
	for beat := false; ctx.Err() == nil; {
		wait := s.watch()
		v, news := s.next(beat)
		if news {
			if err := send(v); err != nil {
				return err
			}
		}
		if !v.GetMore() {
			beat = wait(ctx)
		}
		if err := allowed(); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (h *Hub) open(member identity.NodeID, req *warrenv1.FollowRequest) (*stream, error) {
	s := &stream{hub: h, member: member, pooled: req.GetPooled(), woken: make(chan struct{}, 1), held: view.Held{
		Entries: req.GetEntries(), Policy: view.Hash(req.GetPolicy()),
		Format: req.GetFormat(), Changes: req.GetChanges(), LastChange: view.Hash(req.GetLastChange()),
	}}
	s.presence = h.cfg.Presence
	if h.cfg.View.Now().Log.IsController(member) {
		s.presence = h.cfg.Attending
	}
	if n := s.held.Entries; n > 0 && !h.cfg.View.Now().Log.Contains(view.Hash(req.GetHead()), n-1) {
		s.held.Entries = 0 // its log is ahead or has diverged, so it gets the whole log to compare
	}
	if digest, version := h.cfg.View.Facts().Digest(); bytes.Equal(req.GetFactsDigest(), digest[:]) {
		s.seen.facts = version
	}
	if !s.pooled || len(req.GetWanted()) == 0 {
		return s, nil
	}
	s.wanted = []identity.NodeID{member}
	for _, id := range req.GetWanted() {
		if len(id) != len(member) || len(s.wanted) > mostWanted {
			return nil, fault.New(fault.Invalid, "a member may ask for at most %d machines, each by its id of %d bytes", mostWanted, len(member))
		}
		s.wanted = append(s.wanted, identity.NodeID(id))
	}
	s.wanted = mesh.Sorted(s.wanted)
	return s, nil
}

// watch gives a function that waits for news since this call, and tells whether a beat has come instead.
func (s *stream) watch() func(context.Context) (beat bool) {
	h := s.hub
	var agreed, facts, formats, presence <-chan struct{}
	if s.wanted == nil {
		agreed = h.cfg.View.Watch()
		facts = h.cfg.View.Facts().Watch()
		formats = h.cfg.View.WatchFormats()
		if s.pooled {
			presence = s.presence.Watch()
		}
	}
	every := min(max(h.each(beatEach), shortestBeat), longestBeat)
	return func(ctx context.Context) bool {
		var beat <-chan time.Time
		if s.pooled {
			if s.wanted == nil {
				every = shortestBeat
			}
			beat = time.After(retry.Jitter(every))
		}
		select {
		case <-beat:
			return true
		case <-ctx.Done():
		case <-s.woken:
		case <-agreed:
		case <-formats:
		case <-presence:
			retry.PauseOrWake(ctx, gather, agreed)
		case <-facts:
			if s.pooled {
				retry.PauseOrWake(ctx, gather, agreed)
			}
		}
		return false
	}
}

// next returns what the member lacks, and whether there is anything to send.
func (s *stream) next(beat bool) (v *warrenv1.View, news bool) {
	cfg := s.hub.cfg
	first := s.sent == nil
	now := cfg.View.Now()
	v = cfg.View.Newer(s.held)
	if s.wanted != nil {
		s.hub.mu.Lock()
		now.Leader = s.hub.leader.told
		s.hub.mu.Unlock()
		v.Leader = slices.Clone(now.Leader[:])
	}
	if !first && !v.GetMore() && (s.pooled || now.Log == s.sent) {
		v.Revocations = beyond(now.Log, s.sent)
	}
	s.held.Entries = v.GetFromSequence() + uint64(len(v.GetEntries()))
	if first && cfg.Resumed != nil { // sent with every part of the first view, since any may show a fork
		v.Resumed = cfg.Resumed()
		v.DiscardsNewer = cfg.DiscardsNewer
	}
	if v.GetMore() { // facts and presence have to wait for the rest of the log
		return v, true
	}
	s.beside(v, now.Log)
	if s.pooled && (beat || first || s.wanted == nil) {
		if held := cfg.Checkpoints(); !slices.Equal(held, s.checkpoints) {
			v.Checkpoints = held
			s.checkpoints = held
		}
	}
	if first {
		// Its own format is always there, since a first message without any marks an older controller.
		v.Formats = append(v.Formats, &warrenv1.MemberFormat{Node: cfg.Self[:], Format: view.Format, Time: time.Now().UnixMilli()})
	}
	news = first || now.Leader != s.cluster.Leader || !slices.Equal(now.Voters, s.cluster.Voters) || now.Revision != s.cluster.Revision && (beat || s.wanted == nil) ||
		len(v.GetEntries())+len(v.GetRevocations())+len(v.GetChanges())+len(v.GetPolicy())+len(v.GetFacts())+len(v.GetFormats())+len(v.GetPresence())+len(v.GetCheckpoints())+len(v.GetKeptElsewhere()) > 0
	if news {
		s.cluster = view.Now{Leader: now.Leader, Voters: now.Voters, Revision: now.Revision}
	}
	s.sent = now.Log
	s.held.Changes = now.Log.Changed()
	s.held.LastChange = now.Log.LastChange()
	s.held.Policy, _ = now.Log.Policy()
	return v, news
}

// beside adds the facts, formats and presence that the member has not been told.
func (s *stream) beside(v *warrenv1.View, log *trust.Log) {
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
	t, works := log.TechnicianOfNode(s.member)
	if t.Admin && !t.Revoked || log.IsController(s.member) {
		v.KeptElsewhere, s.seen.kept = cfg.View.KeptElsewhere(s.seen.kept)
	}
	switch {
	case only != nil:
		v.Formats, s.seen.formats = cfg.View.FormatsOf(only, s.seen.formats)
	case works && !t.Revoked || log.IsController(s.member) || s.pooled:
		v.Formats, s.seen.formats = cfg.View.Formats(s.seen.formats)
	case s.held.Format >= command.PoolsSince: // it has to learn when all controllers support pools
		v.Formats, s.seen.formats = cfg.View.FormatsOf(log.Controllers(), s.seen.formats)
	}
}
