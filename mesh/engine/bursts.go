package engine

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tailscale/wireguard-go/tun"
)

const (
	// maxBurst is the most packets that wait for each other: a message of a session
	// has 15.
	maxBurst = 16
	// burstWait is how long full packets wait for the short one that ends a message.
	burstWait = 200 * time.Microsecond
	// maxPending bounds the packets that the tunnel has yet to read; more are dropped.
	maxPending = 2048
)

// bursts is the kernel's device, from which the tunnel also reads runs of this
// process's own packets. What is read together is encrypted together and leaves in one
// system call, while the library takes injected packets one at a time.
type bursts struct {
	tun.GRODevice
	// full is the size from which a packet is likely to be followed by more.
	full int
	// inject hands a lone packet to the tunnel, by the shortest way.
	inject func(packet []byte) error
	// own is set while the tunnel works on packets of this process and not the kernel's.
	own atomic.Bool

	mu      sync.Mutex
	pending [][]byte
	ready   int // how many of them the tunnel may read
	timer   *time.Timer
}

func newBursts(dev tun.GRODevice, mtu int) *bursts {
	b := &bursts{GRODevice: dev, full: mtu * 9 / 10}
	b.timer = time.AfterFunc(burstWait, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.release()
	})
	return b
}

// Write implements tun.Device.
func (b *bursts) Write(packets [][]byte, offset int) (int, error) {
	defer forgetBuffers(packets)
	return b.GRODevice.Write(packets, offset)
}

// send takes ownership of a packet. Packets reach the tunnel in the order given.
func (b *bursts) send(packet []byte) error {
	b.mu.Lock()
	short := len(packet) < b.full
	if short && len(b.pending) == 0 && !b.own.Load() {
		b.mu.Unlock()
		return b.inject(packet)
	}
	defer b.mu.Unlock()
	if len(b.pending) == maxPending {
		return nil
	}
	b.pending = append(b.pending, packet)
	switch waiting := len(b.pending) - b.ready; {
	case short || waiting == maxBurst:
		b.timer.Stop()
		b.release()
	case waiting == 1:
		b.timer.Reset(burstWait)
	}
	return nil
}

// release makes Read return all that is pending, b.mu held.
func (b *bursts) release() {
	if b.ready < len(b.pending) {
		b.ready = len(b.pending)
		_ = b.File().SetReadDeadline(time.Unix(1, 0)) // fails only while closing
	}
}

// Read gives packets of this process or of the kernel, never both. The tunnel calls it
// again only when it is done with them.
func (b *bursts) Read(buffers [][]byte, sizes []int, offset int) (int, error) {
	for {
		if n := b.take(buffers, sizes, offset); n > 0 {
			return n, nil
		}
		n, err := b.GRODevice.Read(buffers, sizes, offset)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		_ = b.File().SetReadDeadline(time.Time{}) // likewise
	}
}

func (b *bursts) take(buffers [][]byte, sizes []int, offset int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := min(b.ready, len(buffers))
	for i, packet := range b.pending[:n] {
		sizes[i] = copy(buffers[i][offset:], packet)
	}
	clear(b.pending[:n])
	b.pending = b.pending[n:]
	b.ready -= n
	b.own.Store(n > 0)
	return n
}
