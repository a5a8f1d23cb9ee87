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

// A large mesh gossips in separate small groups, called pools, and relies on the controllers to
// carry updates between them. Technicians' machines are the fallback. They visit each pool: they
// call one of its members, to learn who is online there and to exchange revocations and the trust
// log (the signed history of membership). Fixed links between pools would be cut whenever their
// machines are off.
//
// A machine is stranded while it reaches no controller. A presence with a zero Since is unknown.

const (
	// While no controller responds, the pause between two rounds is pausePerTry for each member
	// that was tried, and at least minVisitInterval.
	minVisitInterval, pausePerTry = 15 * time.Second, 15 * time.Millisecond
	// visitDelay gives reachable controllers time to deliver a revocation first.
	visitDelay = 2 * time.Second
	// A member has visitTimeout to respond. The number of members tried in a pool doubles every
	// widenAfter.
	visitTimeout = 5 * time.Second
	widenAfter   = 500 * time.Millisecond
	// visitPace is the interval between two tries. A limit on concurrent tries would not do,
	// because dead machines would exhaust it.
	visitPace = 2 * time.Millisecond
	// maxRevokedNotices is how many of the newest revocations are also sent to the revoked
	// machines.
	maxRevokedNotices = 8
	// maxVisitBytes limits the updates that one visit carries.
	maxVisitBytes = 4 << 20
)

// visitPools visits all pools after each revocation, and repeatedly while no controller answers.
func (g *gossiper) visitPools(ctx context.Context) error {
	m := g.node
	for revoked := g.revoked.Watch(); ; {
		replanned := m.replanned.Watch()
		before := m.view.Now()
		var nextRound <-chan time.Time
		if g.stranded.Load() {
			revoked = g.revoked.Watch()
			tried := g.visitAll(ctx, revoked)
			nextRound = time.After(max(minVisitInterval, time.Duration(tried)*pausePerTry))
		}

		// Wait until the next round is due, contact with the controllers is lost or regained, or
		// there is something new to spread.
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case <-nextRound:
				waiting = false
			case <-replanned:
				snapshot := m.view.Now()
				replanned = m.replanned.Watch()
				wasStranded := nextRound != nil
				sameContact := g.stranded.Load() == wasStranded
				waiting = sameContact && snapshot.Log == before.Log && bytes.Equal(snapshot.PolicyText, before.PolicyText)
			case <-revoked:
				waiting = false
				revoked = g.revoked.Watch()
				// A stranded machine visits at the top of the outer loop instead.
				if !g.stranded.Load() && retry.Pause(ctx, visitDelay) {
					revoked = g.revoked.Watch()
					g.visitAll(ctx, revoked)
				}
			}
		}
	}
}

// visitAll visits every pool once, and returns how many members it has tried. It stops early when
// outdated is closed, since a further revocation begins a new round.
func (g *gossiper) visitAll(ctx context.Context, outdated <-chan struct{}) (tried int) {
	p := g.node.currentPlan().Pool
	if p == nil || len(p.Others) == 0 { // only a technician's machine has other pools to visit
		return 0
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with ctx
		retry.PauseOrWake(ctx, time.Hour, outdated)
		cancel()
	}()

	// Detect whether this process is overloaded, which would make pools look silent.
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
		return 0 // the round was cut short, or the controllers report presence anyway
	}

	// A silent pool is offline, or unknown if this machine reaches nobody or was overloaded.
	var silentState heartbeat.State
	reachesAnyone := slices.Contains(answered, true) || slices.ContainsFunc(g.pool.Picture(), func(m gossip.Member) bool { return m.Online })
	if reachesAnyone && load.Since().IsZero() {
		silentState.Since = time.Now()
	}

	for i, pool := range p.Others {
		tried += tries[i]
		for _, id := range pool {
			if s := g.node.presence.Get(id); !answered[i] && (s.Online || s.Since.IsZero()) {
				g.node.presence.Take([]*warrenv1.MemberPresence{silentState.Wire(id)})
			}
		}
	}
	return tried
}

// compareByPresence orders online machines first, then unknown ones, and offline ones last.
func (g *gossiper) compareByPresence(a, b identity.NodeID) int {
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

// visitPool tries more and more members, one per tick of pace, until one responds. It returns
// whether any did, and how many it has tried.
func (g *gossiper) visitPool(ctx context.Context, pool []identity.NodeID, pace <-chan time.Time) (_ bool, tried int) {
	trying, done := context.WithCancel(ctx)
	defer done()
	var tries sync.WaitGroup
	var answered atomic.Bool

	for _, id := range slices.SortedStableFunc(slices.Values(pool), g.compareByPresence) {
		select {
		case <-trying.Done():
			continue
		case <-pace:
		}

		ended := make(chan struct{})
		tries.Go(func() {
			if g.visitMember(trying, id, pool, &answered) == nil {
				done()
			}
			close(ended)
		})
		tried++
		if isPowerOfTwo := tried&(tried-1) == 0; isPowerOfTwo {
			retry.PauseOrWake(trying, widenAfter, ended)
		}
	}

	tries.Wait()
	return answered.Load(), tried
}

// visitMember fetches the presence of a member's pool, and updates whichever of the two machines is
// behind.
func (g *gossiper) visitMember(ctx context.Context, member identity.NodeID, pool []identity.NodeID, answered *atomic.Bool) error {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return g.dialerFor(mesh.PeerPort)(ctx, member) })
	defer done()

	// The first call is empty, and only asks for the member's state.
	res, err := c.Visit(ctx, &warrenv1.VisitRequest{})
	if err != nil {
		return err
	}
	answered.Store(true)

	m := g.node
	peerPosition := res.GetHeld() // how much of the log and policy the member has
	snapshot := m.view.Now()

	// Without controllers, take presence from the member, but only for its own pool, and also its
	// facts (machines' signed keys and endpoints).
	if g.stranded.Load() {
		m.presence.Replace(slices.DeleteFunc(res.GetPresence(), func(p *warrenv1.MemberPresence) bool {
			return !slices.ContainsFunc(pool, func(id identity.NodeID) bool { return bytes.Equal(id[:], p.GetNode()) })
		}), pool)
		for _, f := range res.GetFacts() {
			_, _ = m.view.Facts().Merge(f) // a bad one is no reason to stop
		}
	}

	// Send the member the state that it lacks: always if revocations differ, and otherwise only if
	// no controller can. Changes are signed edits of members' records, counted beside the entries.
	updates := stripControllerFields(m.view.Newer(view.Held{
		Entries: min(peerPosition.GetEntries(), snapshot.Log.Len()), Policy: view.Hash(peerPosition.GetPolicy()),
		Changes: peerPosition.GetChanges(), LastChange: view.Hash(peerPosition.GetLastChange()),
	}))
	if proto.Size(updates) > maxVisitBytes {
		updates = &warrenv1.View{FromSequence: peerPosition.GetEntries(), Revocations: updates.GetRevocations()}
	}

	digest := gossip.DigestRevocations(updates.GetRevocations()) // g.pool's digest is stale until the next plan
	hasUpdates := len(updates.GetEntries())+len(updates.GetChanges())+len(updates.GetPolicy()) > 0
	revocationsDiffer := !bytes.Equal(res.GetRevocationsDigest(), digest[:])
	if revocationsDiffer || (g.stranded.Load() && hasUpdates) {
		if _, err := c.Visit(ctx, &warrenv1.VisitRequest{News: updates}); err != nil {
			return err
		}
	}

	// Fetch the state that this machine lacks.
	if g.stranded.Load() && (peerPosition.GetEntries() > snapshot.Log.Len() || peerPosition.GetChanges() > snapshot.Log.Changed()) {
		return g.catchUpFromPeer(ctx, member)
	}
	return nil
}

// serveVisit merges the updates from a technician's machine, which may be nil, and responds with
// this pool's presence.
func (g *gossiper) serveVisit(updates *warrenv1.View) (*warrenv1.VisitResponse, error) {
	m := g.node
	if updates != nil {
		if err := g.mergeVisit(updates); err != nil {
			return nil, err
		}
	}

	self := m.key.ID()
	digest := g.pool.RevocationsDigest()
	ownPosition := m.view.Now().Request()
	out := &warrenv1.VisitResponse{Held: ownPosition, RevocationsDigest: digest[:]}
	out.Presence = append(out.Presence, heartbeat.State{Online: true, Since: m.started}.Wire(self))

	pool := m.currentPlan().Pool
	if pool == nil {
		return out, nil
	}
	if !g.stranded.Load() { // this machine reaches a controller that the visitor does not
		fromControllers, _ := m.presence.Since(0, append([]identity.NodeID{self}, pool.Members...))
		out.Presence = append(fromControllers, out.GetPresence()...)
		return out, nil
	}

	// This machine is stranded too. Report presence from gossip, and the facts that have changed
	// since it lost the controllers.
	absent := g.pool.Absent()
	peers := g.pool.Picture()
	for _, peer := range peers {
		s := heartbeat.State{Online: peer.Online, Since: peer.Since}
		if n := slices.IndexFunc(absent, func(a gossip.Absentee) bool { return a.ID == peer.ID }); n >= 0 && peer.AnnouncedAbsence() {
			s.Sleep = &absent[n]
		}
		if pool.Has(peer.ID) && !peer.Since.IsZero() {
			out.Presence = append(out.Presence, s.Wire(peer.ID))
		}
	}
	out.Facts, _ = m.view.Facts().OfSince(append([]identity.NodeID{self}, pool.Members...), g.strandedFactsVersion.Load())
	return out, nil
}

// mergeVisit merges a visitor's updates and broadcasts new revocations at once. The pool fetches
// the rest when it sees the new log head.
func (g *gossiper) mergeVisit(updates *warrenv1.View) error {
	m := g.node
	before := m.view.Now().Log
	for _, s := range updates.GetRevocations()[max(0, len(updates.GetRevocations())-maxRevokedNotices):] {
		g.notifyRevoked(s, g.pool.Tell)
	}

	err := g.mergeFromPeer(updates)
	newRevocations := view.Beyond(m.view.Now().Log, before)
	for _, s := range newRevocations {
		_ = g.pool.Broadcast(s) // a revocation can always be broadcast
	}
	return err
}
