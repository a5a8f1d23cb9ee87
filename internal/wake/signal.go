package wake

import "sync"

// Signal wakes all goroutines that wait for the next occurrence of an event. The zero value is
// ready to use.
type Signal struct {
	mu   sync.Mutex
	next chan struct{}
}

// Watch returns a channel that the next Raise closes. Call it before reading the state that the
// Signal is about.
func (s *Signal) Watch() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Raise wakes all goroutines that have called Watch since the last Raise.
func (s *Signal) Raise() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
