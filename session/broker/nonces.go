package broker

import (
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"warren/mesh/identity"
)

// A device issues a nonce for each offer, a technician's signed request for a session, to protect
// it against replay. The nonce is valid once, and for a minute by the device's monotonic clock, so
// a wrong clock on the technician's node or on the device locks nobody out.
const (
	nonceLife = time.Minute
	maxNonces = 64
)

var errNonce = errors.New("nonce is unknown, used or too old")

// nonceStore holds the nonces that are issued and not yet used. When it is full, the node with the
// most nonces loses its oldest, so no node can starve another.
type nonceStore struct {
	mu     sync.Mutex
	issued []nonce // oldest first
}

type nonce struct {
	value      [nonceSize]byte
	from       identity.NodeID
	technician [32]byte
	helloID    uint32
	issuedAt   time.Time
}

// issue creates a nonce that is bound to the technician's key and to the requesting node. The
// copies of a hello, which have the same helloID other than 0, share one nonce.
func (n *nonceStore) issue(from identity.NodeID, technician [32]byte, helloID uint32, now time.Time) [nonceSize]byte {
	fresh := nonce{from: from, technician: technician, helloID: helloID, issuedAt: now}
	rand.Read(fresh.value[:])

	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropExpired(now)
	for _, entry := range n.issued {
		isCopy := helloID != 0 && entry.helloID == helloID
		if isCopy && entry.from == from && entry.technician == technician {
			return entry.value
		}
	}

	if len(n.issued) >= maxNonces {
		n.removeAt(n.indexToEvict(from))
	}
	n.issued = append(n.issued, fresh)
	return fresh.value
}

// isCrowded reports whether a quarter of the store is in use.
func (n *nonceStore) isCrowded(now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropExpired(now)
	return len(n.issued) >= maxNonces/4
}

// consume removes a nonce. It returns errNonce unless the nonce is valid for the node and the key.
func (n *nonceStore) consume(value [nonceSize]byte, from identity.NodeID, technician [32]byte, now time.Time) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.dropExpired(now)
	for i, entry := range n.issued {
		if entry.value == value && entry.from == from && entry.technician == technician {
			n.removeAt(i)
			return nil
		}
	}
	return errNonce
}

func (n *nonceStore) dropExpired(now time.Time) {
	live := n.issued[:0]
	for _, entry := range n.issued {
		if now.Sub(entry.issuedAt) < nonceLife { // negative if another call read the clock later, but took the lock first
			live = append(live, entry)
		}
	}
	n.issued = live
}

// indexToEvict returns the index of the oldest nonce of the node that has the most, counting the
// nonce that requester is about to get.
func (n *nonceStore) indexToEvict(requester identity.NodeID) int {
	counts := map[identity.NodeID]int{requester: 1}
	for _, entry := range n.issued {
		counts[entry.from]++
	}

	best := 0
	for i, entry := range n.issued {
		if counts[entry.from] > counts[n.issued[best].from] {
			best = i
		}
	}
	return best
}

func (n *nonceStore) removeAt(i int) { n.issued = append(n.issued[:i], n.issued[i+1:]...) }

// Offers that fail verification are counted by their sending node, which the overlay has verified.
// An offer must name that node, so the count is per technician and device, and nobody can lock out
// somebody else.
const (
	maxFailures     = 10
	failureWindow   = time.Minute
	maxFailingNodes = 1024
)

// failureLimiter blocks nodes that have sent too many bad offers.
type failureLimiter struct {
	mu     sync.Mutex
	byNode map[identity.NodeID][]time.Time // oldest first, at most maxFailures
}

// isBlocked reports whether the node has failed maxFailures times within failureWindow.
func (f *failureLimiter) isBlocked(from identity.NodeID, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(recentFailures(f.byNode[from], now)) >= maxFailures
}

// add records a failed offer.
func (f *failureLimiter) add(from identity.NodeID, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byNode == nil {
		f.byNode = map[identity.NodeID][]time.Time{}
	}
	if _, known := f.byNode[from]; !known && len(f.byNode) >= maxFailingNodes {
		f.evictNodes(now)
	}

	times := append(recentFailures(f.byNode[from], now), now)
	f.byNode[from] = times[max(0, len(times)-maxFailures):]
}

// evictNodes makes room for one more node. It removes the nodes whose failures have expired and, if
// that is not enough, an arbitrary node.
func (f *failureLimiter) evictNodes(now time.Time) {
	for id, times := range f.byNode {
		if len(recentFailures(times, now)) == 0 {
			delete(f.byNode, id)
		}
	}

	for id := range f.byNode {
		if len(f.byNode) < maxFailingNodes {
			break
		}
		delete(f.byNode, id)
	}
}

func recentFailures(times []time.Time, now time.Time) []time.Time {
	for len(times) > 0 {
		if now.Sub(times[0]) < failureWindow {
			break
		}
		times = times[1:]
	}
	return times
}
