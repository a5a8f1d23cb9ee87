package broker

import (
	"sync/atomic"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
)

// iceShortcut selects ICE's pair of addresses without the round trip of a nomination. Each side has
// one address, which the overlay has authenticated, so there is nothing to choose.
type iceShortcut struct {
	role  role
	armed atomic.Bool
}

// selectsPair is called for each check that has the right password.
func (s *iceShortcut) selectsPair(_ *stun.Message, _, _ ice.Candidate, pair *ice.CandidatePair) bool {
	// A side that has selected sends no more checks. The technician's side therefore waits for a
	// response, which shows that the device has received one.
	if s.role == roleTechnician && pair.ResponsesReceived() == 0 {
		return false
	}
	return s.armed.Swap(false)
}
