package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/host"
)

const (
	// strandedAfter is how long a machine is without a controller until it turns to its pool.
	// At its start it waits longer: after a power cut the controllers have enough to do.
	strandedAfter   = 3 * time.Second
	strandedAtStart = 15 * time.Second
	// signsEvery is the pause between two calls that hand on signs of life.
	signsEvery = 2 * time.Second
	// introduceAfter gives every controller time to apply the change that brought the new peer.
	introduceAfter = 500 * time.Millisecond
)

// pooledParts do nothing in a small mesh.
func (m *member) pooledParts() []host.Part {
	return []host.Part{
		{Name: "heartbeat", Run: func(ctx context.Context) error {
			m.withEach(ctx, m.attend, m.attended)
			return nil
		}},
		{Name: "introductions", Run: m.introduce},
		{Name: "keepalive", Run: m.introducer().KeepFirewallOpen},
		{Name: "contact", Run: m.gossip.watchContact},
		{Name: "signs of life", Run: m.gossip.handOnSigns},
		{Name: "visits", Run: m.gossip.visitPools},
	}
}

// attended lists the controllers to which this machine keeps a heartbeat stream.
func (m *member) attended() []identity.NodeID {
	if m.now().Pool == nil {
		return nil
	}
	return slices.DeleteFunc(m.view.Now().Log.Controllers(), func(id identity.NodeID) bool { return id == m.key.ID() })
}

// attend keeps a stream to one controller, until ctx ends.
func (m *member) attend(ctx context.Context, controller identity.NodeID) {
	backoff := retry.Backoff{First: shortestWait, Max: longestWait}
	for ctx.Err() == nil {
		began := time.Now()
		m.attendOnce(ctx, m.links.Member(controller))
		if time.Since(began) > longestWait {
			backoff.Reset()
		}
		backoff.Wait(ctx)
	}
}

// attendOnce returns when its stream has ended.
func (m *member) attendOnce(ctx context.Context, c warrenv1connect.ControllerServiceClient) {
	var restating sync.WaitGroup
	defer restating.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	powered := m.powered.Watch()
	stream, err := rpc.Open(c.Attend(ctx, &warrenv1.AttendRequest{Metadata: m.gossip.pool.Metadata()}))
	if err != nil {
		return
	}
	defer stream.Close()
	tell := func(ctx context.Context) error {
		_, err := c.Announce(ctx, &warrenv1.AnnounceRequest{Metadata: [][]byte{m.gossip.pool.Metadata()}})
		return err
	}
	for first := true; stream.Receive(); first = false {
		if first {
			restating.Go(func() { heartbeat.Restate(ctx, &m.powered, powered, tell) })
		}
		for _, s := range stream.Msg().GetRevocations() {
			_, _ = m.view.Revoke(s) // one whose signer is not known yet comes with the log
		}
	}
}

// introduce asks the controllers to tell this machine's new peers about it, unless they follow all
// machines anyway. At the start it does the same for the members of its pool.
func (m *member) introduce(ctx context.Context) error {
	var told []identity.NodeID
	for started := false; ; {
		replanned := m.replanned.Watch()
		if pool := m.now().Pool; pool != nil {
			news := slices.DeleteFunc(slices.Clone(pool.Unaware), func(id identity.NodeID) bool { return mesh.Among(told, id) })
			if !started {
				news = append(news, pool.Only...)
			}
			req := &warrenv1.AnnounceRequest{}
			for _, id := range news {
				req.Meets = append(req.Meets, id[:])
			}
			if len(news) > 0 && retry.Pause(ctx, introduceAfter) {
				m.tellControllers(ctx, longestWait, req) // otherwise they hear with their next beat
			}
			started = true
			told = pool.Unaware
		}
		select {
		case <-ctx.Done():
			return nil
		case <-replanned:
		}
	}
}

// tellControllers sends an announcement to every controller, and reports whether any accepted it.
func (m *member) tellControllers(ctx context.Context, within time.Duration, req *warrenv1.AnnounceRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var telling sync.WaitGroup
	controllers := m.attended()
	took := make([]bool, len(controllers))
	for i, id := range controllers {
		telling.Go(func() {
			_, err := m.links.Member(id).Announce(ctx, req)
			took[i] = err == nil
		})
	}
	telling.Wait()
	return slices.Contains(took, true)
}

// watchContact marks this machine as stranded while no controller answers, so that it probes its pool.
func (g *gossiper) watchContact(ctx context.Context) error {
	m := g.node
	for {
		changed := m.follower.changed.Watch()
		replanned := m.replanned.Watch()
		var later <-chan time.Time
		alone := m.now().Pool != nil && !m.isController() && !m.links.Reachable()
		if wait := max(strandedAfter-time.Since(m.follower.contact()), strandedAtStart-time.Since(m.started)); alone && wait > 0 && !g.stranded.Load() {
			alone = false
			later = time.After(wait)
		}
		if g.stranded.Swap(alone) != alone {
			if alone {
				_, version := m.view.Facts().Digest()
				g.factsThen.Store(version)
				m.presence.Doubt()
			}
			if err := m.converge(); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-replanned:
		case <-later:
		}
	}
}

func (g *gossiper) keepSign(id identity.NodeID, metadata []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.signs[id] = metadata
	g.signed.Raise()
}

// handOnSigns tells the controllers that members of this pool are up although they cannot say so themselves.
func (g *gossiper) handOnSigns(ctx context.Context) error {
	for {
		signed := g.signed.Watch()
		g.mu.Lock()
		signs := slices.Collect(maps.Values(g.signs))
		clear(g.signs)
		g.mu.Unlock()
		for some := range slices.Chunk(signs, api.MostSigns) {
			g.node.tellControllers(ctx, gossip.StrandedEvery, &warrenv1.AnnounceRequest{Metadata: some})
		}
		if c := g.node.controller; c != nil {
			for _, metadata := range signs {
				c.heartbeats.Hear(identity.NodeID{}, metadata)
			}
		}
		if len(signs) > 0 {
			retry.Pause(ctx, signsEvery)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-signed:
		}
	}
}

// Picture returns the presence of every peer, sorted by ID. In a large mesh it comes from the
// controllers. Gossip supplies it for older members, and for the pool while no controller answers.
func (g *gossiper) Picture() []gossip.Member {
	heard := g.pool.Picture()
	p := g.node.now()
	if c := g.node.controller; c != nil {
		doubtSince(heard, c.heartbeats.Load().Since())
	}
	if p.Pool == nil {
		return heard
	}
	stranded := g.stranded.Load()
	out := make([]gossip.Member, len(p.Mesh.Peers))
	for i, peer := range p.Mesh.Peers {
		n, gossips := slices.BinarySearchFunc(heard, peer.ID, func(m gossip.Member, id identity.NodeID) int { return mesh.ByID(m.ID, id) })
		if gossips && (stranded && !heard[n].Since.IsZero() || mesh.Among(p.Pool.Older, peer.ID)) {
			out[i] = heard[n]
		} else {
			out[i] = g.node.presence.Get(peer.ID).Member(peer.ID)
		}
	}
	return out
}

// doubtSince marks as unknown the peers that have fallen silent since an overload began. The zero
// time means that there is none.
func doubtSince(heard []gossip.Member, overloaded time.Time) {
	for i, m := range heard {
		if !overloaded.IsZero() && !m.Online && !m.Asleep() && m.Since.After(overloaded) {
			heard[i].Since = time.Time{}
		}
	}
}

// absent are the machines that are offline, with what they have last said of themselves.
func (g *gossiper) absent() []gossip.Absentee {
	pool := g.node.now().Pool
	if pool == nil {
		return g.pool.Absent()
	}
	older := slices.DeleteFunc(g.pool.Absent(), func(a gossip.Absentee) bool { return !mesh.Among(pool.Older, a.ID) })
	return append(older, g.node.presence.Asleep()...)
}
