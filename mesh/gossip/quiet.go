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

const (
	// StrandedEvery is how often a member that reaches no controller signs a sign of life,
	// which the others in its pool hand on to theirs.
	StrandedEvery = 8 * time.Second
	// spokeFor is how long a quiet peer is answered after its last packet.
	spokeFor = 30 * time.Second
	// insistAfter lets the controllers bring a revocation first. It is then no news to
	// those who are told, and goes no further.
	insistAfter  = 2 * time.Second
	insistAtOnce = 32
	// compareEvery is how often a member compares what it holds with one quiet peer.
	compareEvery = 15 * time.Minute
)

// silent tells that the peer is quiet and has not spoken either: nothing is sent to it
// unasked. The caller holds the table's lock.
func (p *peer) silent() bool { return p.quiet && time.Since(p.spoke) > spokeFor }

func (t *peerTable) isQuiet(id identity.NodeID) (quiet, silent bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && p.quiet, p != nil && p.silent()
}

// allowDials lets streams be opened to a quiet peer until done is called. The library's own
// push/pull every half minute does not ask, and so opens no tunnel.
func (t *peerTable) allowDials(id identity.NodeID) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil {
		return func() {}
	}
	p.dials++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		p.dials--
	}
}

// mayDial tells whether a stream may be opened to id.
func (t *peerTable) mayDial(id identity.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && (!p.quiet || p.dials > 0)
}

// remind sends a stranded peer the metadata with its highest counter, so that it counts on from there.
// If it has started with its clock set back, its signs of life would otherwise pass for replays.
func (p *Pool) remind(id identity.NodeID, metadata []byte) {
	if t := p.transport.Load(); t != nil {
		t.send(id, p.metaPacket(id, metadata))
	}
}

// untold are the peers that gossip in packets does not reach.
func (t *peerTable) untold() (out []identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		if !p.Online || p.silent() {
			out = append(out, id)
		}
	}
	return out
}

// insist brings revocations to the rest of a small pool over streams, which wait for
// their tunnel. So a controller cannot keep one back, nor lose it by dying unnoticed.
func (p *Pool) insist(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		var due []*warrenv1.Statement
		select {
		case <-ctx.Done():
			return nil
		case s := <-p.insisted:
			due = append(due, s)
		}
		if !p.state.Load().Stranded && !retry.Pause(ctx, insistAfter) {
			return nil
		}
		for len(p.insisted) > 0 {
			due = append(due, <-p.insisted)
		}
		var g errgroup.Group
		g.SetLimit(insistAtOnce)
		for _, message := range batches(due) {
			for _, id := range p.peers.untold() {
				g.Go(func() error {
					p.stream(list, feed{id, message})
					return nil
				})
			}
		}
		_ = g.Wait()
	}
}

// compareRarely keeps a quiet pool together. Its members list each other, and find out
// where the controllers have told them different things.
func (p *Pool) compareRarely(ctx context.Context, list *memberlist.Memberlist) error {
	for retry.Pause(ctx, compareEvery/2+rand.N(compareEvery)) {
		if quiet := p.state.Load().Quiet; len(quiet) > 0 {
			if id := quiet[rand.IntN(len(quiet))]; p.cfg.Online(id) {
				p.join(ctx, list, []identity.NodeID{id}, 1)
			}
		}
	}
	return nil
}
