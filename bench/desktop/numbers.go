//go:build linux

package main

import (
	"math/rand/v2"
	"sync"
	"time"
)

// The pattern: a number of 16 bits in blocks, then its complement, so that what
// is half painted, or no pattern, is told from one.
const (
	blocks     = 32
	blockWidth = 20
	tall       = 32
)

// isLight tells the colour of one block of a number's pattern.
func isLight(number uint16, block int) bool {
	bits := uint32(number)<<16 | uint32(^number)
	return bits>>(blocks-1-block)&1 == 1
}

// surface is a window on which numbers are painted.
type surface interface {
	// prepare draws a number out of sight, which is no part of what is measured.
	prepare(number uint16)
	// show puts the prepared number on the screen, above all else.
	show()
	// focus asks for the keyboard.
	focus()
}

// numbers paints one number after the other, and notes when.
type numbers struct {
	on surface

	mu      sync.Mutex
	number  uint16
	painted map[uint16]time.Time
	onKey   bool // keys paint the next number
}

func newNumbers(on surface) *numbers {
	on.prepare(1)
	return &numbers{on: on, painted: map[uint16]time.Time{}}
}

// next paints the next number.
func (p *numbers) next() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.number++
	p.painted[p.number] = time.Now()
	p.on.show()
	p.on.prepare(p.number + 1)
}

// listen makes keys paint, or stop doing so.
func (p *numbers) listen(on bool) {
	p.mu.Lock()
	p.onKey = on
	p.mu.Unlock()
	if on {
		p.on.focus()
	}
}

// pressed is called for each key that the surface gets.
func (p *numbers) pressed() {
	p.mu.Lock()
	next := p.onKey
	p.mu.Unlock()
	if next {
		p.next()
	}
}

const (
	// browserFrame is the time from one of the browser's frames to the next.
	browserFrame = time.Second / 60
	// phases is in how many parts of a frame as many numbers are painted.
	phases = 20
)

// ticks paints numbers until stop is closed, at random intervals of 40 to 73 ms
// and at all phases of the browser's frames alike.
func (p *numbers) ticks(stop <-chan struct{}) {
	began := time.Now()
	at := time.Duration(0)
	parts := []int{}
	for {
		p.next()
		if len(parts) == 0 {
			parts = rand.Perm(phases)
		}
		phase := time.Duration((float64(parts[0]) + rand.Float64()) / phases * float64(browserFrame))
		parts = parts[1:]
		at += 40 * time.Millisecond
		at += (phase - at%browserFrame + browserFrame) % browserFrame
		at += time.Duration(rand.IntN(2)) * browserFrame
		select {
		case <-stop:
			return
		case <-time.After(time.Until(began.Add(at))):
		}
	}
}

// when a number was painted.
func (p *numbers) when(number uint16) (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, ok := p.painted[number]
	return t, ok
}

// forget begins the notes again; numbers go on.
func (p *numbers) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.painted)
}

func (p *numbers) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.painted)
}
