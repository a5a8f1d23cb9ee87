package clients

import (
	"sync/atomic"
	"time"

	"github.com/tailscale/wireguard-go/device"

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

// client is a client's state. It outlives wireguard-go's peer, which exists only from
// a handshake until some minutes after the last one.
type client struct {
	gateway.Client
	// last is its newest authenticated datagram. Replies go to where that came from.
	last      atomic.Pointer[datagram]
	session   atomic.Bool  // there are keys to send with
	handshake atomic.Int64 // Unix seconds
	// unanswered is set from an initiation in its name until the response.
	unanswered atomic.Bool
	// forgotten is when its newest timestamp was last discarded.
	forgotten atomic.Pointer[time.Time]
	lookups   atomic.Int32 // DNS queries that wait for a resolver
	rx, tx    atomic.Uint64
	// unverified counts the datagrams since counted that have not proved authentic.
	unverified atomic.Int32
	counted    time.Time
}

// expect counts a datagram for the client's session, or refuses it where too many did
// not decrypt within a second: each of those holds up the window for all clients. It is
// for one goroutine.
func (c *client) expect(now time.Time) bool {
	if now.Sub(c.counted) > time.Second {
		c.counted = now
		c.unverified.Store(0)
	}
	if c.unverified.Load() >= 4*windowSize {
		return false
	}
	c.unverified.Add(1)
	return true
}

// heard notes an authenticated datagram.
func (c *client) heard(d *datagram) {
	c.unverified.Add(-1)
	if before := c.last.Swap(d); before == nil || before.index != d.index {
		c.handshake.Store(d.at.Unix())
	}
}

func (c *client) heardWithin(limit time.Duration) bool {
	last := c.last.Load()
	return last != nil && time.Since(last.at) < limit
}

// reachable tells that a packet would leave at once. For any other client
// wireguard-go would hold up to 128 packets, in 8 MB of buffers.
func (c *client) reachable() bool {
	return c.session.Load() && c.heardWithin(device.RejectAfterTime)
}

func (c *client) tunnel() Tunnel {
	t := Tunnel{ID: c.ID, Connected: c.heardWithin(connectedFor), RxBytes: c.rx.Load(), TxBytes: c.tx.Load()}
	if at := c.handshake.Load(); at != 0 {
		t.LastHandshake = time.Unix(at, 0)
	}
	return t
}
