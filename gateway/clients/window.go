package clients

import (
	"sync"
	"time"
	"unsafe"
)

const (
	// windowSize is how many packets may be inside wireguard-go in one direction.
	windowSize = 48
	// A full window assumes that the library has dropped its packets, and resets itself, if no
	// packet is being passed on and none has left for stallTimeout. It also resets itself if its
	// last reset was resetInterval or longer ago.
	stallTimeout, resetInterval = 2 * time.Millisecond, time.Second
)

// window limits the number of packets inside wireguard-go. The library keeps each packet in a
// buffer of 64 KiB from an unbounded pool, and would queue a thousand for every client.
//
// A packet is identified by the address of its buffer, in which it is encrypted or decrypted in
// place. The library drops packets without notice. The slot of a dropped packet is recovered when
// the library reuses its buffer, or when the window resets itself.
type window struct {
	slotFreed chan struct{}

	mu sync.Mutex
	// inFlight is the set of the addresses of the buffers that hold a slot.
	inFlight map[uintptr]bool
	// leaving is the number of packets that releaseAfter is passing on.
	leaving   int
	lastReset time.Time
}

func newWindow() *window {
	return &window{slotFreed: make(chan struct{}, 1), inFlight: map[uintptr]bool{}}
}

// addressOf returns the buffer's address as a number. A pointer would keep the buffer from being
// garbage collected.
func addressOf(buffer []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(buffer))) }

// acquireSlot waits for a free slot and gives it to the packet in buffer. It must not be called
// concurrently with itself.
func (w *window) acquireSlot(buffer []byte) {
	for stalled := false; !w.tryAcquire(addressOf(buffer), stalled); {
		select {
		case <-w.slotFreed:
			stalled = false
		case <-time.After(stallTimeout):
			stalled = true
		}
	}
}

// tryAcquire reports whether the buffer got a slot. The caller sets stalled if no slot has been
// freed for stallTimeout.
func (w *window) tryAcquire(buffer uintptr, stalled bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	// If the window is full, a new buffer has to wait. But if the packets seem to have been
	// dropped, or a reset is due anyway, all slots are freed instead.
	if len(w.inFlight) >= windowSize && !w.inFlight[buffer] {
		if dropped := stalled && w.leaving == 0; !dropped && time.Since(w.lastReset) < resetInterval {
			return false
		}
		clear(w.inFlight)
		w.lastReset = time.Now()
	}

	w.inFlight[buffer] = true
	return true
}

// releaseAfter calls passOn, which may block, and then frees the slot of the packet in buffer.
func (w *window) releaseAfter(buffer []byte, passOn func()) {
	w.mu.Lock()
	w.leaving++
	w.mu.Unlock()

	passOn()

	w.mu.Lock()
	w.leaving--
	delete(w.inFlight, addressOf(buffer))
	w.mu.Unlock()

	select {
	case w.slotFreed <- struct{}{}:
	default:
	}
}
