package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh/identity"
)

// Gossip normally pings all peers in its pool, which keeps their tunnels open. That is too costly
// in a large mesh, so peers there are "quiet": the controllers report their presence and deliver
// their updates. A member that reaches no controller is "stranded", and falls back on gossip. This
// file has the few cases in which a quiet peer is still contacted.

const (
	// StrandedEvery is how often a stranded member signs its gossip metadata again, as a sign of
	// life that its peers pass on to their controllers.
	StrandedEvery = 8 * time.Second
	// idleAfter is how long a quiet peer still gets responses after its last packet.
	idleAfter = 30 * time.Second
	// revocationPushDelay gives the controllers time to deliver a revocation first. The recipients
	// then know it already, and do not pass it on.
	revocationPushDelay = 2 * time.Second
	maxConcurrentPushes = 32
	// quietSyncInterval is how often, on average, a member compares its state with one quiet peer.
	quietSyncInterval = 15 * time.Minute
)

// isQuietAndIdle reports whether the peer is quiet and has sent nothing recently. Such a peer is
// sent no routine gossip. The caller holds the table's lock.
func (p *peer) isQuietAndIdle() bool { return p.quiet && time.Since(p.lastPacketAt) > idleAfter }

// isQuiet reports whether a peer is quiet and, if so, whether it is also idle.
func (t *peerTable) isQuiet(id identity.NodeID) (quiet, idle bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && p.quiet, p != nil && p.isQuietAndIdle()
}

// allowDials permits TCP streams to a quiet peer until done is called. The state exchange that the
// memberlist library starts every half minute has no such permission, and so opens no tunnel.
func (t *peerTable) allowDials(id identity.NodeID) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil {
		return func() {}
	}

	p.allowedDials++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		p.allowedDials--
	}
}

// mayDial reports whether a stream may be opened to id.
func (t *peerTable) mayDial(id identity.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && (!p.quiet || p.allowedDials > 0)
}

// sendNewestMeta sends a stranded peer the newest metadata that it has ever signed, so that it
// continues from the counter in there. Counters follow the clock, so after a restart with the clock
// set back, the peer's signs of life would otherwise look like replays.
func (p *Pool) sendNewestMeta(id identity.NodeID, metadata []byte) {
	if t := p.transport.Load(); t != nil {
		t.sendPacket(id, p.metaPacket(id, metadata))
	}
}

// missedByGossip returns the peers that are sent no gossip packets.
func (t *peerTable) missedByGossip() (out []identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		if !p.Online || p.isQuietAndIdle() {
			out = append(out, id)
		}
	}
	return out
}

// pushRevocations sends revocations to the peers that gossip misses, over streams, which wait for
// their tunnel to open. So a controller can neither withhold a revocation nor lose it by dying
// unnoticed.
func (p *Pool) pushRevocations(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		var due []*warrenv1.Statement
		select {
		case <-ctx.Done():
			return nil
		case s := <-p.revocationsToPush:
			due = append(due, s)
		}

		// Let the controllers go first, if any is reachable, and collect further revocations.
		if !p.state.Load().Stranded && !retry.Pause(ctx, revocationPushDelay) {
			return nil
		}
		for len(p.revocationsToPush) > 0 {
			due = append(due, <-p.revocationsToPush)
		}

		var g errgroup.Group
		g.SetLimit(maxConcurrentPushes)
		for _, message := range encodeBatches(due) {
			for _, id := range p.peers.missedByGossip() {
				g.Go(func() error {
					p.sendBatch(list, outgoingBatch{id, message})
					return nil
				})
			}
		}
		_ = g.Wait()
	}
}

// syncQuietPeers occasionally exchanges state with a random quiet peer that the controllers report
// as online. This keeps quiet peers in each other's member lists, and reveals whether the
// controllers have told them different things.
func (p *Pool) syncQuietPeers(ctx context.Context, list *memberlist.Memberlist) error {
	for retry.Pause(ctx, quietSyncInterval/2+rand.N(quietSyncInterval)) {
		if quiet := p.state.Load().Quiet; len(quiet) > 0 {
			if id := quiet[rand.IntN(len(quiet))]; p.cfg.Online(id) {
				const wantResponses = 1
				p.joinPeers(ctx, list, []identity.NodeID{id}, wantResponses)
			}
		}
	}
	return nil
}
