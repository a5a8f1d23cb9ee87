package wake

import "sync"

// Signal wakes all who wait for something to happen again. The zero value is ready.
type Signal struct {
	mu   sync.Mutex
	next chan struct{}
}

// Watch is closed at the next Raise. Take it before looking.
func (s *Signal) Watch() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Raise wakes all who have called Watch since the last Raise.
func (s *Signal) Raise() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
