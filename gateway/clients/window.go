package clients

import (
	"sync"
	"time"
)

const (
	// windowSize is how many packets may be inside wireguard-go in one direction.
	windowSize = 48
	// roundTime is how long a full window waits for packets that may have been dropped.
	roundTime = 20 * time.Millisecond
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

// enter waits for room, roundTime at most, and gives the round for leave. It is for
// one goroutine.
func (w *window) enter() (round uint64) {
	for {
		round, wait := w.try()
		if wait <= 0 {
			return round
		}
		select {
		case <-w.freed:
		case <-time.After(wait):
		}
	}
}

func (w *window) try() (round uint64, wait time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending >= windowSize {
		if wait = roundTime - time.Since(w.began); wait > 0 {
			return 0, wait
		}
		w.round, w.began, w.pending = w.round+1, time.Now(), 0
	}
	w.pending++
	return w.round, 0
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
