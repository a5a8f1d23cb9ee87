package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/internal/retry"
	"warren/mesh/identity"
)

const (
	// Statements are sent to leavesPerRound leaves in each leafRoundInterval.
	leavesPerRound    = 16
	leafRoundInterval = 100 * time.Millisecond
	// maxQueuedPerLeaf limits the statements that wait for one leaf.
	maxQueuedPerLeaf = 256
)

// leafQueue holds signed statements, such as new keys or revocations, for leaves. A leaf is a peer
// that has few peers of its own. Random gossip tends to miss it, because only those few can reach
// it, so each leaf is sent every statement directly.
type leafQueue struct {
	mu      sync.Mutex // guards the following
	pending map[identity.NodeID]map[subject][]byte
	order   []identity.NodeID
	wake    chan struct{}
}

// add queues an encoded statement for each leaf in to. It replaces a queued statement on the same
// subject, such as one machine's endpoints.
func (q *leafQueue) add(to []identity.NodeID, name subject, data []byte) {
	if len(to) == 0 {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending == nil {
		q.pending = map[identity.NodeID]map[subject][]byte{}
	}

	for _, id := range to {
		m := q.pending[id]
		if m == nil {
			m = map[subject][]byte{}
			q.pending[id] = m
			q.order = append(q.order, id)
		}
		if _, ok := m[name]; ok || len(m) < maxQueuedPerLeaf {
			m[name] = data
		}
	}

	trySignal(q.wake)
}

// popLeaf removes and returns the statements for the leaf that has waited longest.
func (q *leafQueue) popLeaf() (to identity.NodeID, statements [][]byte, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.order) == 0 {
		return to, nil, false
	}

	to = q.order[0]
	q.order = q.order[1:]
	for _, data := range q.pending[to] {
		statements = append(statements, data)
	}
	delete(q.pending, to)
	return to, statements, true
}

// sendToLeaves sends the queued statements to the leaves, until ctx ends.
func (p *Pool) sendToLeaves(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.leaves.wake:
		}

		for n := 1; ; n++ {
			to, statements, ok := p.leaves.popLeaf()
			if !ok {
				break
			}
			p.sendInPackets(list, to, statements)
			if n%leavesPerRound == 0 && !retry.Pause(ctx, leafRoundInterval) {
				return nil
			}
		}
	}
}
