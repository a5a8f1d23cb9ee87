package wake

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// refreshInterval is shorter than the minute after which Linux may drop an unused entry from its
// neighbour table.
const refreshInterval = 30 * time.Second

// macTable maps an IP address to a MAC address.
type macTable = map[netip.Addr][6]byte

// Neighbours remembers the MAC addresses of hosts. It is safe for concurrent use.
type Neighbours struct {
	readSystemTable func() macTable
	save            func([]byte) error
	changed         chan struct{}

	mu    sync.Mutex
	hosts []netip.Addr
	known macTable // replaced, never changed in place
	// unsaved is true if known has changed since it was last saved.
	unsaved bool
}

// NewNeighbours returns a Neighbours that persists its addresses by calling save. The argument
// saved is the data that save received last, and may be empty.
func NewNeighbours(saved []byte, save func([]byte) error) *Neighbours {
	n := &Neighbours{readSystemTable: SystemTable, save: save, changed: make(chan struct{}, 1)}
	if len(saved) > 0 {
		_ = json.Unmarshal(saved, &n.known) // missing entries are learnt again
	}
	return n
}

// Apply sets the hosts whose MAC addresses are to be remembered.
func (n *Neighbours) Apply(hosts []netip.Addr) {
	n.mu.Lock()
	same := slices.Equal(n.hosts, hosts)
	n.hosts = hosts
	n.mu.Unlock()

	if !same {
		select {
		case n.changed <- struct{}{}:
		default:
		}
	}
}

// MAC returns the MAC address that a host was last seen with, or zeros if none is known.
func (n *Neighbours) MAC(host netip.Addr) [6]byte { return n.refresh()[host] }

// Run watches the neighbour table until ctx ends.
func (n *Neighbours) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		var nextRefresh <-chan time.Time
		if n.hasHosts() {
			nextRefresh = time.After(refreshInterval)
		}
		select {
		case <-ctx.Done():
		case <-n.changed:
		case <-nextRefresh:
		}

		if n.hasHosts() {
			n.refresh()
			n.saveIfChanged()
		}
	}
	return nil
}

func (n *Neighbours) hasHosts() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.hosts) > 0
}

// refresh updates the hosts' MAC addresses from the system's table, and returns them. A host that
// is missing from that table keeps its last known address.
func (n *Neighbours) refresh() macTable {
	seen := n.readSystemTable()
	n.mu.Lock()
	defer n.mu.Unlock()

	next := macTable{}
	for _, host := range n.hosts {
		if mac, ok := seen[host]; ok {
			next[host] = mac
		} else if mac, ok := n.known[host]; ok {
			next[host] = mac
		}
	}

	n.unsaved = n.unsaved || !maps.Equal(next, n.known)
	n.known = next
	return next
}

// saveIfChanged saves the known addresses if they have changed. After a failure the next call tries
// again.
func (n *Neighbours) saveIfChanged() {
	n.mu.Lock()
	known := n.known
	unsaved := n.unsaved
	n.mu.Unlock()
	if !unsaved {
		return
	}

	if data, err := json.Marshal(known); err == nil && n.save(data) == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.unsaved = !maps.Equal(known, n.known)
	}
}
