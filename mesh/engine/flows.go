package engine

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"

	"warren/mesh/filter"
)

// maxFlows limits the tracked connections. The oldest is forgotten first. A forgotten connection
// keeps working, and is not reset when the rules change.
const maxFlows = 4096

// flow is a TCP connection that a peer opened to us.
type flow struct{ from, to netip.AddrPort }

// flowTable tracks the TCP connections that the packet rules have admitted, because the tunnel
// library checks only the first packet of a connection. When the rules change, connections that are
// no longer allowed are marked as denied, so that they can be reset.
type flowTable struct {
	mu   sync.Mutex // guards the following
	open map[flow]struct{}
	ring []flow // the flows of open in order of arrival, starting at index next
	next int

	// denied is replaced, never modified. It is nil when no flow is denied, so a packet usually
	// costs only one atomic load.
	denied atomic.Pointer[map[flow]struct{}]
}

// trackFlow records a connection that the rules have just admitted.
func (t *flowTable) trackFlow(f flow) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.isDenied(f) {
		denied := maps.Clone(*t.denied.Load())
		delete(denied, f)
		t.setDenied(denied)
	}
	if _, ok := t.open[f]; ok {
		return
	}

	if t.open == nil {
		t.open = make(map[flow]struct{})
	}
	t.open[f] = struct{}{}
	if len(t.ring) < maxFlows {
		t.ring = append(t.ring, f)
		return
	}

	delete(t.open, t.ring[t.next])
	t.ring[t.next] = f
	t.next = (t.next + 1) % maxFlows
}

// enforceRules marks every tracked connection that the new rules do not allow as denied.
func (t *flowTable) enforceRules(rules *filter.Rules) {
	t.mu.Lock()
	defer t.mu.Unlock()

	denied := make(map[flow]struct{})
	for f := range t.open {
		if !rules.Allows(f.from.Addr(), f.to.Addr(), filter.TCP, f.to.Port()) {
			denied[f] = struct{}{}
		}
	}
	t.setDenied(denied)
}

func (t *flowTable) setDenied(denied map[flow]struct{}) {
	if len(denied) == 0 {
		t.denied.Store(nil)
		return
	}
	t.denied.Store(&denied)
}

// isDenied reports whether f has lost its rule. It runs for every incoming TCP packet.
func (t *flowTable) isDenied(f flow) bool {
	denied := t.denied.Load()
	if denied == nil {
		return false
	}
	_, ok := (*denied)[f]
	return ok
}
