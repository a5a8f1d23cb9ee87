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

// This file tracks presence (who is online) in a large mesh. There a machine gossips only within a
// small group, its pool, and keeps a heartbeat stream open to every controller. The controllers
// tell everyone who is online. A machine that reaches no controller is stranded: it probes its pool
// itself, and pool members that still reach a controller forward its signed gossip metadata as a
// sign of life.

const (
	// strandedAfter is how long a machine goes without a controller before it counts as stranded
	// and falls back on its gossip pool. After a start it waits longer, because the controllers are
	// busy after a power cut.
	strandedAfter   = 3 * time.Second
	strandedAtStart = 15 * time.Second
	// signForwardInterval is the pause between two calls that forward signs of life.
	signForwardInterval = 2 * time.Second
	// introduceAfter gives every controller time to apply the change that brought the new peer.
	introduceAfter = 500 * time.Millisecond
)

// largeMeshParts returns the node's background tasks for a large mesh. They do nothing in a small
// mesh, whose plan (this machine's desired configuration) has no Pool.
func (m *member) largeMeshParts() []host.Part {
	return []host.Part{
		{Name: "heartbeat", Run: func(ctx context.Context) error {
			m.runForEachNode(ctx, m.keepHeartbeatStream, m.heartbeatTargets)
			return nil
		}},
		{Name: "introductions", Run: m.introduceToPeers},
		{Name: "keepalive", Run: m.newIntroducer().KeepFirewallOpen},
		{Name: "contact", Run: m.gossip.watchContact},
		{Name: "signs of life", Run: m.gossip.forwardSignsOfLife},
		{Name: "visits", Run: m.gossip.visitPools},
	}
}

// heartbeatTargets lists the controllers to which this machine keeps a heartbeat stream.
func (m *member) heartbeatTargets() []identity.NodeID {
	if !m.isLargeMesh() {
		return nil
	}
	return slices.DeleteFunc(m.view.Now().Log.Controllers(), func(id identity.NodeID) bool { return id == m.key.ID() })
}

// keepHeartbeatStream keeps a heartbeat stream open to one controller, until ctx ends.
func (m *member) keepHeartbeatStream(ctx context.Context, controller identity.NodeID) {
	backoff := retry.Backoff{First: minRetryWait, Max: maxRetryWait}
	for ctx.Err() == nil {
		began := time.Now()
		m.runHeartbeatStream(ctx, m.links.Member(controller))
		if time.Since(began) > maxRetryWait {
			backoff.Reset()
		}
		backoff.Wait(ctx)
	}
}

// runHeartbeatStream opens one heartbeat stream (the Attend RPC) and returns when it has ended.
// Meanwhile it reports changes of the power state, and applies revocations from the controller.
func (m *member) runHeartbeatStream(ctx context.Context, c warrenv1connect.ControllerServiceClient) {
	var powerReports sync.WaitGroup
	defer powerReports.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	powerChanged := m.powerChanged.Watch()
	stream, err := rpc.Open(c.Attend(ctx, &warrenv1.AttendRequest{Metadata: m.gossip.pool.Metadata()}))
	if err != nil {
		return
	}
	defer stream.Close()

	sendMetadata := func(ctx context.Context) error {
		_, err := c.Announce(ctx, &warrenv1.AnnounceRequest{Metadata: [][]byte{m.gossip.pool.Metadata()}})
		return err
	}
	for first := true; stream.Receive(); first = false {
		if first {
			// Resend the metadata after each sleep and wake-up. This starts only now, because the
			// metadata that opened the stream replaces any that arrived earlier.
			powerReports.Go(func() { heartbeat.Restate(ctx, &m.powerChanged, powerChanged, sendMetadata) })
		}
		for _, s := range stream.Msg().GetRevocations() {
			_, _ = m.view.Revoke(s) // if the signer is not known yet, the log brings it later
		}
	}
}

// introduceToPeers asks the controllers to tell this machine's new peers about it. That is needed
// for the peers in Pool.Unaware, which get updates about only some machines. At the start it also
// covers Pool.Only, the machines that are peers only because they share the pool.
func (m *member) introduceToPeers(ctx context.Context) error {
	var introduced []identity.NodeID
	for started := false; ; {
		replanned := m.replanned.Watch()
		if pool := m.currentPlan().Pool; pool != nil {
			newPeers := slices.DeleteFunc(slices.Clone(pool.Unaware), func(id identity.NodeID) bool { return mesh.Among(introduced, id) })
			if !started {
				newPeers = append(newPeers, pool.Only...)
			}

			req := &warrenv1.AnnounceRequest{}
			for _, id := range newPeers {
				req.Meets = append(req.Meets, id[:])
			}
			if len(newPeers) > 0 && retry.Pause(ctx, introduceAfter) {
				m.announceToControllers(ctx, maxRetryWait, req) // on failure, the peers' next heartbeat tells them
			}
			started = true
			introduced = pool.Unaware
		}

		select {
		case <-ctx.Done():
			return nil
		case <-replanned:
		}
	}
}

// announceToControllers sends an announcement to every controller, and reports whether any accepted
// it.
func (m *member) announceToControllers(ctx context.Context, timeout time.Duration, req *warrenv1.AnnounceRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var calls sync.WaitGroup
	controllers := m.heartbeatTargets()
	accepted := make([]bool, len(controllers))
	for i, id := range controllers {
		calls.Go(func() {
			_, err := m.links.Member(id).Announce(ctx, req)
			accepted[i] = err == nil
		})
	}

	calls.Wait()
	return slices.Contains(accepted, true)
}

// watchContact marks this machine as stranded while no controller responds, so that it probes its
// pool.
func (g *gossiper) watchContact(ctx context.Context) error {
	m := g.node
	for {
		changed := m.follower.contactChanged.Watch()
		replanned := m.replanned.Watch()

		// A loss of contact counts only once it has lasted for a while.
		var recheck <-chan time.Time
		stranded := m.isLargeMesh() && !m.isController() && !m.links.Reachable()
		wait := max(strandedAfter-time.Since(m.follower.lastContact()), strandedAtStart-time.Since(m.started))
		if stranded && wait > 0 && !g.stranded.Load() {
			stranded = false
			recheck = time.After(wait)
		}

		if g.stranded.Swap(stranded) != stranded {
			if stranded {
				// Remember from which point on peers' keys and endpoints are news to others, and
				// reset to unknown the machines that the controllers had called online.
				_, version := m.view.Facts().Digest()
				g.strandedFactsVersion.Store(version)
				m.presence.Doubt()
			}
			if err := m.converge(); err != nil { // starts or stops the probing
				return err
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-replanned:
		case <-recheck:
		}
	}
}

// queueSignOfLife queues the gossip metadata of a stranded pool member for forwardSignsOfLife.
func (g *gossiper) queueSignOfLife(id identity.NodeID, metadata []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.signsOfLife[id] = metadata
	g.signOfLifeQueued.Raise()
}

// forwardSignsOfLife tells the controllers about pool members that are up but cannot reach them.
func (g *gossiper) forwardSignsOfLife(ctx context.Context) error {
	for {
		queued := g.signOfLifeQueued.Watch()
		g.mu.Lock()
		signs := slices.Collect(maps.Values(g.signsOfLife))
		clear(g.signsOfLife)
		g.mu.Unlock()

		for batch := range slices.Chunk(signs, api.MostSigns) {
			g.node.announceToControllers(ctx, gossip.StrandedEvery, &warrenv1.AnnounceRequest{Metadata: batch})
		}
		if c := g.node.controller; c != nil { // this machine is a controller too
			var noSender identity.NodeID // the metadata was forwarded, not sent by its machine
			for _, metadata := range signs {
				c.heartbeats.Hear(noSender, metadata)
			}
		}

		if len(signs) > 0 {
			retry.Pause(ctx, signForwardInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-queued:
		}
	}
}

// absentMachines returns the machines that are offline, each with the last metadata that it sent.
func (g *gossiper) absentMachines() []gossip.Absentee {
	if g.node.currentPlan().Pool == nil {
		return g.pool.Absent()
	}
	return g.node.presence.Asleep()
}
