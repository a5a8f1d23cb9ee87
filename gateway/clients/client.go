package clients

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/device"

	"warren/gateway"
	"warren/mesh/identity"
)

// connectedTimeout is how long a silent client still counts as connected. It allows for two lost
// keepalives.
const connectedTimeout = 3*keepalive + 5*time.Second

// Tunnel is the status of a client's tunnel, as the gateway sees it.
type Tunnel struct {
	ID        identity.NodeID
	Connected bool
	// LastHandshake is zero if there has been no handshake since the gateway started.
	LastHandshake time.Time
	// RxBytes and TxBytes count the bytes of the IP packets from and to the client.
	RxBytes, TxBytes uint64
}

// client is the server's state for one client. It is kept when the client's peer in wireguard-go is
// replaced.
type client struct {
	gateway.Client
	lookups atomic.Int32 // pending DNS queries plus open DNS connections
	rx, tx  atomic.Uint64

	mu sync.Mutex // guards the following
	// handshakeStarted is when the newest handshake was accepted, and is zero for a new peer. It is
	// copied to lastHandshake once a packet has shown that the client has the keys.
	handshakeStarted, lastHandshake time.Time
	lastPacket                      time.Time // when the newest authentic packet arrived
}

// recordHandshake records when a handshake was accepted. The zero time records that the client's
// peer is new and has had no handshake.
func (c *client) recordHandshake(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handshakeStarted = at
}

// recordPacket records the arrival of an authentic packet that is not a replay.
func (c *client) recordPacket() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastPacket = time.Now()
	if !c.handshakeStarted.IsZero() {
		c.lastHandshake = c.handshakeStarted
	}
}

// isSilentFor reports whether there has been neither a packet nor a handshake for at least d.
func (c *client) isSilentFor(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.lastPacket) >= d && time.Since(c.handshakeStarted) >= d
}

// hasSessionKeys reports whether there are valid keys for sending to the client. Without keys,
// wireguard-go would queue up to 128 packets for the client, in 8 MB of buffers.
func (c *client) hasSessionKeys() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.handshakeStarted.IsZero() && time.Since(c.lastHandshake) < device.RejectAfterTime
}

func (c *client) tunnelStatus() Tunnel {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Tunnel{ID: c.ID, Connected: time.Since(c.lastPacket) < connectedTimeout, LastHandshake: c.lastHandshake, RxBytes: c.rx.Load(), TxBytes: c.tx.Load()}
}
