package clients

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/device"

	"warren/gateway"
	"warren/mesh/identity"
)

// connectedFor is how long a silent client counts as connected: it may lose two keepalives.
const connectedFor = 3*keepalive + 5*time.Second

// Tunnel is how a client is, as its gateway sees it.
type Tunnel struct {
	ID        identity.NodeID
	Connected bool
	// LastHandshake is zero where there was none since the gateway started.
	LastHandshake time.Time
	// RxBytes came from the client and TxBytes went to it, as IP packets.
	RxBytes, TxBytes uint64
}

// client is a client's state. It outlives wireguard-go's peer.
type client struct {
	gateway.Client
	lookups atomic.Int32 // DNS queries that wait for a resolver, and DNS connections
	rx, tx  atomic.Uint64

	mu sync.Mutex // guards the following
	// begun is when its newest handshake was accepted, and zero for a new peer.
	// handshake follows once a packet has shown that the client has the keys.
	begun, handshake time.Time
	last             time.Time // of its newest authentic packet
}

// begin notes an accepted handshake, or with the zero time that its peer is new.
func (c *client) begin(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun = at
}

// heard notes an authentic packet that is no replay.
func (c *client) heard() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = time.Now()
	if !c.begun.IsZero() {
		c.handshake = c.begun
	}
}

// silentFor tells that there was neither a packet nor a handshake for so long.
func (c *client) silentFor(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.last) >= d && time.Since(c.begun) >= d
}

// reachable tells that there are keys to send with. For any other client
// wireguard-go would hold up to 128 packets, in 8 MB of buffers.
func (c *client) reachable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.begun.IsZero() && time.Since(c.handshake) < device.RejectAfterTime
}

func (c *client) tunnel() Tunnel {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Tunnel{ID: c.ID, Connected: time.Since(c.last) < connectedFor, LastHandshake: c.handshake, RxBytes: c.rx.Load(), TxBytes: c.tx.Load()}
}
