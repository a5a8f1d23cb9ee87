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
	// maxBurst limits the packets that are held back to form one batch. A large message of a
	// WebRTC session has 15.
	maxBurst = 16
	// burstWait is how long full packets wait for the short one that ends a message.
	burstWait = 200 * time.Microsecond
	// maxPending bounds the packets that the tunnel has yet to read; more are dropped.
	maxPending = 2048
)

// burstDevice wraps the kernel's TUN device, so that the tunnel also reads batches of this
// process's own packets from it. Packets that are read together are encrypted together and sent in
// one system call, whereas the tunnel library handles injected packets one at a time.
type burstDevice struct {
	tun.GRODevice
	// fullSize is the size from which a packet is likely to be followed by more.
	fullSize int
	// inject hands a single packet directly to the tunnel.
	inject func(packet []byte) error
	// readingOwn is set while the tunnel handles packets of this process rather than the kernel's.
	readingOwn atomic.Bool

	mu      sync.Mutex
	pending [][]byte
	ready   int // how many pending packets the tunnel may read
	timer   *time.Timer
}

func newBurstDevice(dev tun.GRODevice, mtu int) *burstDevice {
	b := &burstDevice{GRODevice: dev, fullSize: mtu * 9 / 10}
	b.timer = time.AfterFunc(burstWait, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.releasePending()
	})
	return b
}

// Write implements tun.Device.
func (b *burstDevice) Write(packets [][]byte, offset int) (int, error) {
	defer forgetBuffers(packets)
	return b.GRODevice.Write(packets, offset)
}

// sendPacket takes ownership of a packet. A full-sized packet is held back until a short packet
// ends the burst, or maxBurst or burstWait is reached. Packets reach the tunnel in the order given.
func (b *burstDevice) sendPacket(packet []byte) error {
	b.mu.Lock()
	short := len(packet) < b.fullSize
	if short && len(b.pending) == 0 && !b.readingOwn.Load() {
		// There is nothing to batch it with, and no earlier packet that it could overtake.
		b.mu.Unlock()
		return b.inject(packet)
	}

	defer b.mu.Unlock()
	if len(b.pending) == maxPending {
		return nil // dropped, as on a congested link
	}

	b.pending = append(b.pending, packet)
	switch waiting := len(b.pending) - b.ready; {
	case short || waiting == maxBurst:
		b.timer.Stop()
		b.releasePending()
	case waiting == 1:
		b.timer.Reset(burstWait)
	}
	return nil
}

// releasePending makes Read return all pending packets. A deadline in the past wakes a Read that is
// blocked on the device. The caller holds b.mu.
func (b *burstDevice) releasePending() {
	if b.ready < len(b.pending) {
		b.ready = len(b.pending)
		_ = b.File().SetReadDeadline(time.Unix(1, 0)) // fails only while closing
	}
}

// Read returns packets of this process or of the kernel, never both. The tunnel calls it again only
// when it has finished with them.
func (b *burstDevice) Read(buffers [][]byte, sizes []int, offset int) (int, error) {
	for {
		if n := b.readReleased(buffers, sizes, offset); n > 0 {
			return n, nil
		}

		n, err := b.GRODevice.Read(buffers, sizes, offset)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		// releasePending has interrupted the read.
		_ = b.File().SetReadDeadline(time.Time{}) // fails only while closing
	}
}

// readReleased moves released packets into buffers, and returns how many it moved.
func (b *burstDevice) readReleased(buffers [][]byte, sizes []int, offset int) int {
	b.mu.Lock()
	defer b.mu.Unlock()

	n := min(b.ready, len(buffers))
	for i, packet := range b.pending[:n] {
		sizes[i] = copy(buffers[i][offset:], packet)
	}

	clear(b.pending[:n])
	b.pending = b.pending[n:]
	b.ready -= n
	b.readingOwn.Store(n > 0)
	return n
}
