package screen

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"warren/session"
)

const (
	// maxViewers limits concurrent sessions, because each keeps a whole picture in memory.
	maxViewers = 8
	// reservedSlots is how many of those slots are kept for technicians who have no session yet.
	reservedSlots = 2
)

// viewerSet is the state that all remote desktop sessions of this device share. A session first
// takes a slot, and is added as a viewer once the local user has consented, if that is required.
type viewerSet struct {
	cfg          Config
	mu           sync.Mutex
	slots        map[string]int // slots in use by technician, including sessions not yet let in
	viewers      map[*viewer]struct{}
	prompting    bool                 // a consent prompt is open
	blockedUntil map[string]time.Time // by technician, after a refusal at the device
	// withdrawn holds the times at which each technician recently abandoned a consent prompt.
	withdrawn map[string][]time.Time

	// personEndedBlock is when somebody at the device last took their keyboard and mouse back.
	personEndedBlock atomic.Pointer[time.Time]
}

// checkCapacity returns session.ErrBusy if no slot is free for the technician.
func (s *viewerSet) checkCapacity(technician string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkCapacityLocked(technician)
}

// checkCapacityLocked is checkCapacity for a caller that holds s.mu.
func (s *viewerSet) checkCapacityLocked(technician string) error {
	taken := 0
	for _, n := range s.slots {
		taken += n
	}

	switch takenByTechnician := s.slots[technician]; {
	case taken >= maxViewers:
		return fmt.Errorf("%d viewers: %w", taken, session.ErrBusy)
	case takenByTechnician > 0 && taken >= maxViewers-reservedSlots:
		return fmt.Errorf("%d viewers, %d of them of %s: %w", taken, takenByTechnician, technician, session.ErrBusy)
	}
	return nil
}

// reserveSlot takes a slot for a session, before anybody is asked for consent.
func (s *viewerSet) reserveSlot(technician string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkCapacityLocked(technician); err != nil {
		return nil, err
	}

	s.slots[technician]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.slots[technician]--
		if s.slots[technician] == 0 {
			delete(s.slots, technician)
		}
	}, nil
}

// addViewer adds a viewer, and returns a function that removes it. Both notify all viewers of the
// same display.
func (s *viewerSet) addViewer(v *viewer) (leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.viewers[v] = struct{}{}
	s.notifyViewers(v.display.Name())

	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.viewers, v)
		s.notifyViewers(v.display.Name())
	}
}

// notifyViewers makes all viewers of a display send the new list of viewers. The caller holds s.mu.
func (s *viewerSet) notifyViewers(display string) {
	for v := range s.viewers {
		if v.display.Name() == display {
			v.viewersChanged.Store(true)
			v.wake()
		}
	}
}

// technicianNames returns the sorted names of the technicians who are watching a display.
func (s *viewerSet) technicianNames(display string) (out []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for v := range s.viewers {
		if v.display.Name() == display {
			out = append(out, v.request.Technician)
		}
	}
	slices.Sort(out)
	return out
}
