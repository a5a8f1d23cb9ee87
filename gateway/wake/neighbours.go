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

// lookEvery is below the minute after which Linux may drop an unused entry.
const lookEvery = 30 * time.Second

// table has MAC addresses by IP address.
type table = map[netip.Addr][6]byte

// Neighbours remembers the MAC addresses of hosts. It is safe for concurrent use.
type Neighbours struct {
	read    func() table
	save    func([]byte) error
	changed chan struct{}

	mu      sync.Mutex
	hosts   []netip.Addr
	known   table // replaced whole
	unsaved bool
}

// NewNeighbours starts from what save was last given, if anything.
func NewNeighbours(saved []byte, save func([]byte) error) *Neighbours {
	n := &Neighbours{read: SystemTable, save: save, changed: make(chan struct{}, 1)}
	if len(saved) > 0 {
		_ = json.Unmarshal(saved, &n.known) // what is missing is learnt again
	}
	return n
}

// Apply sets the hosts to look out for.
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

// MAC returns the address that a host was last seen with, or zeros.
func (n *Neighbours) MAC(host netip.Addr) [6]byte { return n.look()[host] }

// Run watches the neighbour table until ctx ends.
func (n *Neighbours) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		var again <-chan time.Time
		if n.watching() {
			again = time.After(lookEvery)
		}
		select {
		case <-ctx.Done():
		case <-n.changed:
		case <-again:
		}
		if n.watching() {
			n.look()
			n.store()
		}
	}
	return nil
}

func (n *Neighbours) watching() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.hosts) > 0
}

func (n *Neighbours) look() table {
	seen := n.read()
	n.mu.Lock()
	defer n.mu.Unlock()
	next := table{}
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

// store saves what has changed. After a failure the next call tries again.
func (n *Neighbours) store() {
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
