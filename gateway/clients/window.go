package clients

import (
	"sync"
	"time"
)

const (
	// windowSize is how many packets may be inside wireguard-go in one direction.
	windowSize = 48
	// A full window takes its packets for dropped when none has come out for stallTime,
	// or when its round is older than roundTime.
	stallTime, roundTime = 40 * time.Millisecond, time.Second
)

// window limits the packets that wireguard-go works on. It keeps each in a buffer of
// 64 KiB, and would queue a thousand for every client. It also drops packets without
// saying so; those are written off when a new round begins.
type window struct {
	freed chan struct{}

	mu      sync.Mutex
	round   uint64
	began   time.Time
	pending int
}

func newWindow() *window { return &window{freed: make(chan struct{}, 1)} }

// enter waits for room, and gives the round for leave. It is for one goroutine.
func (w *window) enter() (round uint64) {
	for stalled := false; ; {
		if round, ok := w.try(stalled); ok {
			return round
		}
		select {
		case <-w.freed:
		case <-time.After(stallTime):
			stalled = true
		}
	}
}

func (w *window) try(stalled bool) (round uint64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending >= windowSize {
		if !stalled && time.Since(w.began) < roundTime {
			return 0, false
		}
		w.round, w.began, w.pending = w.round+1, time.Now(), 0
	}
	w.pending++
	return w.round, true
}

// reenter counts a packet again that has left but still holds its buffer. It does not wait.
func (w *window) reenter() (round uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending++
	return w.round
}

// leave tells that a packet has come out.
func (w *window) leave(round uint64) {
	w.mu.Lock()
	if round == w.round {
		w.pending--
	}
	w.mu.Unlock()
	select {
	case w.freed <- struct{}{}:
	default:
	}
}
