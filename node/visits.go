package node

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/view"
)

// A technician's machine links the pools of a large mesh, by visiting one member of each.
// Fixed links would be cut whenever their machines are off.
const (
	// While no controller answers, the pause between two rounds is restEach for each member that
	// was tried, and at least visitEvery.
	visitEvery, restEach = 15 * time.Second, 15 * time.Millisecond
	// visitAfter lets controllers that answer bring a revocation first.
	visitAfter = 2 * time.Second
	// A member has visitTime to answer. The number of members tried in a pool doubles every nextAfter.
	visitTime = 5 * time.Second
	nextAfter = 500 * time.Millisecond
	// visitPace is the interval between two tries. Dead machines would exhaust a limit on concurrent tries.
	visitPace = 2 * time.Millisecond
	// lastWords is how many of the newest revocations are also sent to the machines that they revoke.
	lastWords = 8
	// maxVisit bounds what a visit brings, in bytes.
	maxVisit = 4 << 20
)

// visitPools visits all pools after each revocation, and repeatedly while no controller answers.
func (g *gossiper) visitPools(ctx context.Context) error {
	m := g.node
	for revoked := g.revoked.Watch(); ; {
		replanned := m.replanned.Watch()
		then := m.view.Now()
		var again <-chan time.Time
		if g.stranded.Load() {
			revoked = g.revoked.Watch()
			tried := g.visitAll(ctx, revoked)
			again = time.After(max(visitEvery, time.Duration(tried)*restEach))
		}
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case <-again:
				waiting = false
			case <-replanned:
				now := m.view.Now()
				replanned = m.replanned.Watch()
				waiting = g.stranded.Load() == (again != nil) && now.Log == then.Log && bytes.Equal(now.PolicyText, then.PolicyText)
			case <-revoked:
				waiting, revoked = false, g.revoked.Watch()
				if !g.stranded.Load() && retry.Pause(ctx, visitAfter) {
					revoked = g.revoked.Watch()
					g.visitAll(ctx, revoked)
				}
			}
		}
	}
}

// visitAll visits every pool once, and tells how many members it has tried. It stops early when
// outdated is closed, since a further revocation begins a new round.
func (g *gossiper) visitAll(ctx context.Context, outdated <-chan struct{}) (tried int) {
	p := g.node.now().Pool
	if p == nil || len(p.Others) == 0 {
		return 0
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with ctx
		retry.PauseOrWake(ctx, time.Hour, outdated)
		cancel()
	}()
	var load heartbeat.Load
	go load.Watch(ctx)
	pace := time.NewTicker(visitPace)
	defer pace.Stop()
	var visits sync.WaitGroup
	answered := make([]bool, len(p.Others))
	tries := make([]int, len(p.Others))
	for i, pool := range p.Others {
		visits.Go(func() { answered[i], tries[i] = g.visitPool(ctx, pool, pace.C) })
	}
	visits.Wait()
	if ctx.Err() != nil || !g.stranded.Load() {
		return 0
	}
	// A silent pool is offline, or unknown if this machine reaches nobody or was overloaded.
	var silent heartbeat.State
	hears := slices.Contains(answered, true) || slices.ContainsFunc(g.pool.Picture(), func(m gossip.Member) bool { return m.Online })
	if hears && load.Since().IsZero() {
		silent.Since = time.Now()
	}
	for i, pool := range p.Others {
		tried += tries[i]
		for _, id := range pool {
			if s := g.node.presence.Get(id); !answered[i] && (s.Online || s.Since.IsZero()) {
				g.node.presence.Take([]*warrenv1.MemberPresence{silent.Wire(id)})
			}
		}
	}
	return tried
}

// likelier puts the online before the unknown, and those before the offline.
func (g *gossiper) likelier(a, b identity.NodeID) int {
	rank := func(s heartbeat.State) int {
		switch {
		case s.Online:
			return 0
		case s.Since.IsZero():
			return 1
		}
		return 2
	}
	return cmp.Compare(rank(g.node.presence.Get(a)), rank(g.node.presence.Get(b)))
}

// visitPool tries ever more members, each at a tick of pace, until one answers. It tells whether
// any did, and how many it has tried.
func (g *gossiper) visitPool(ctx context.Context, pool []identity.NodeID, pace <-chan time.Time) (_ bool, tried int) {
	trying, done := context.WithCancel(ctx)
	defer done()
	var tries sync.WaitGroup
	var answered atomic.Bool
	for _, id := range slices.SortedStableFunc(slices.Values(pool), g.likelier) {
		select {
		case <-trying.Done():
			continue
		case <-pace:
		}
		ended := make(chan struct{})
		tries.Go(func() {
			if g.visit(trying, id, pool, &answered) == nil {
				done()
			}
			close(ended)
		})
		tried++
		if tried&(tried-1) == 0 { // a power of two
			retry.PauseOrWake(trying, nextAfter, ended)
		}
	}
	tries.Wait()
	return answered.Load(), tried
}

// visit fetches the presence of a member's pool, and updates whichever of the two machines is behind.
func (g *gossiper) visit(ctx context.Context, member identity.NodeID, pool []identity.NodeID, answered *atomic.Bool) error {
	ctx, cancel := context.WithTimeout(ctx, visitTime)
	defer cancel()
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return g.dial(mesh.PeerPort)(ctx, member) })
	defer done()
	answer, err := c.Visit(ctx, &warrenv1.VisitRequest{})
	if err != nil {
		return err
	}
	answered.Store(true)
	m := g.node
	held := answer.GetHeld()
	now := m.view.Now()
	if g.stranded.Load() {
		m.presence.Replace(slices.DeleteFunc(answer.GetPresence(), func(p *warrenv1.MemberPresence) bool {
			return !slices.ContainsFunc(pool, func(id identity.NodeID) bool { return bytes.Equal(id[:], p.GetNode()) })
		}), pool)
		for _, f := range answer.GetFacts() {
			_, _ = m.view.Facts().Merge(f) // a bad one is no reason to stop
		}
	}
	news := hearsay(m.view.Newer(view.Held{
		Entries: min(held.GetEntries(), now.Log.Len()), Policy: view.Hash(held.GetPolicy()),
		Format: held.GetFormat(), Changes: held.GetChanges(), LastChange: view.Hash(held.GetLastChange()),
	}))
	if proto.Size(news) > maxVisit {
		news = &warrenv1.View{FromSequence: held.GetEntries(), Revocations: news.GetRevocations()}
	}
	digest := gossip.DigestRevocations(news.GetRevocations()) // g.pool's digest is stale until the next plan
	if !bytes.Equal(answer.GetRevocationsDigest(), digest[:]) || g.stranded.Load() && len(news.GetEntries())+len(news.GetChanges())+len(news.GetPolicy()) > 0 {
		if _, err := c.Visit(ctx, &warrenv1.VisitRequest{News: news}); err != nil {
			return err
		}
	}
	if g.stranded.Load() && (held.GetEntries() > now.Log.Len() || held.GetChanges() > now.Log.Changed()) {
		return g.behind(ctx, member)
	}
	return nil
}

// visited merges the news from a technician's machine, which may be nil, and answers with this pool's presence.
func (g *gossiper) visited(news *warrenv1.View) (*warrenv1.VisitResponse, error) {
	m := g.node
	if news != nil {
		if err := g.takeVisit(news); err != nil {
			return nil, err
		}
	}
	self := m.key.ID()
	digest := g.pool.RevocationsDigest()
	out := &warrenv1.VisitResponse{Held: m.view.Now().Request(), RevocationsDigest: digest[:]}
	out.Presence = append(out.Presence, heartbeat.State{Online: true, Since: m.started}.Wire(self))
	pool := m.now().Pool
	if pool == nil {
		return out, nil
	}
	if !g.stranded.Load() { // it reaches a controller that the visitor does not
		told, _ := m.presence.Since(0, append([]identity.NodeID{self}, pool.Members...))
		out.Presence = append(told, out.GetPresence()...)
		return out, nil
	}
	absent := g.pool.Absent()
	for _, peer := range g.pool.Picture() {
		s := heartbeat.State{Online: peer.Online, Since: peer.Since}
		if n := slices.IndexFunc(absent, func(a gossip.Absentee) bool { return a.ID == peer.ID }); n >= 0 && peer.AnnouncedAbsence() {
			s.Sleep = &absent[n]
		}
		if pool.Has(peer.ID) && !peer.Since.IsZero() {
			out.Presence = append(out.Presence, s.Wire(peer.ID))
		}
	}
	out.Facts, _ = m.view.Facts().OfSince(append([]identity.NodeID{self}, pool.Members...), g.factsThen.Load())
	return out, nil
}

// takeVisit passes new revocations on at once. The pool fetches the rest when it sees the new log head.
func (g *gossiper) takeVisit(news *warrenv1.View) error {
	m := g.node
	before := m.view.Now().Log
	for _, s := range news.GetRevocations()[max(0, len(news.GetRevocations())-lastWords):] {
		g.lastWord(s, g.pool.Tell)
	}
	err := g.mergeFromPeer(news)
	for _, s := range view.Beyond(m.view.Now().Log, before) {
		_ = g.pool.Broadcast(s) // a revocation always travels
	}
	return err
}
