package clients

import (
	"cmp"
	"sync"
	"time"

	"github.com/tailscale/wireguard-go/device"
)

// handshakes is what the bind remembers of the handshakes that pass through it.
type handshakes struct {
	mu sync.Mutex
	// initiations is a ring of the latest ones. Each is needed only while it is verified.
	initiations [256]*datagram
	next        uint8
	// The gateway's session indices, in two generations that each outlast a session.
	young, old map[uint32]*client
	since      time.Time
}

// begin notes an initiation that may get a response.
func (h *handshakes) begin(d *datagram) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.initiations[h.next] = d
	h.next++
}

// initiation is the earliest one with that sender index, or nil. Later ones are copies.
func (h *handshakes) initiation(index uint32) *datagram {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range len(h.initiations) {
		if d := h.initiations[h.next+uint8(i)]; d != nil && d.index == index {
			return d
		}
	}
	return nil
}

// issue notes an index that the gateway has told a client.
func (h *handshakes) issue(index uint32, c *client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.since) > device.RejectAfterTime+device.RekeyAttemptTime {
		h.young, h.old, h.since = map[uint32]*client{}, h.young, time.Now()
	}
	h.young[index] = c
}

// owner is the client whose session may have that index, or nil.
func (h *handshakes) owner(index uint32) *client {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.young[index], h.old[index])
}
