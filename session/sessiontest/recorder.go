package sessiontest

import (
	"slices"
	"sync"

	"warren/session"
)

// Recorded is one event that a Recorder was given.
type Recorded struct {
	Kind session.EventKind
	Data []byte
	// Seek means that a seek point precedes the event.
	Seek bool
}

// Recorder is a session.Recorder in memory. The zero value is empty.
type Recorder struct {
	mu     sync.Mutex
	events []Recorded
	seek   bool
	cut    bool
}

// Add implements session.Recorder.
func (r *Recorder) Add(kind session.EventKind, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, Recorded{Kind: kind, Data: slices.Clone(data), Seek: r.seek})
	r.seek = false
}

// SeekPoint implements session.Recorder.
func (r *Recorder) SeekPoint() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seek = true
}

// Cut implements session.Recorder.
func (r *Recorder) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut = true
}

// Events returns the events so far, and whether Cut was called.
func (r *Recorder) Events() (events []Recorded, cut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events), r.cut
}

// OmitInput implements session.Recorder.
func (*Recorder) OmitInput(int) {}
