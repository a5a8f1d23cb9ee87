package broker

import (
	"fmt"
	"sync/atomic"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
)

// iceShortcut selects ICE's pair of addresses without a round trip. Each side has one address,
// which the overlay authenticates, so there is nothing to choose or to verify. pion can be told to
// select a pair only when a check arrives, so each side writes the other's first check itself.
type iceShortcut struct {
	armed atomic.Bool
}

// arm makes the ICE agent on p select the remote address as soon as it starts.
func (s *iceShortcut) arm(p *path, local, remote credentials) error {
	check, err := stun.Build(
		stun.BindingRequest, stun.TransactionID, stun.NewUsername(local.ufrag+":"+remote.ufrag),
		ice.PriorityAttr(hostPriority), stun.NewShortTermIntegrity(local.password), stun.Fingerprint,
	)
	if err != nil {
		return fmt.Errorf("build check: %w", err)
	}

	// The agent drops DTLS from an unknown address, and the device's may be waiting already.
	p.deliverFirst(check.Raw, remote.candidates[0])
	s.armed.Store(true)
	return nil
}

// selectsPair is called for each check that has the right password.
func (s *iceShortcut) selectsPair(*stun.Message, ice.Candidate, ice.Candidate, *ice.CandidatePair) bool {
	return s.armed.Swap(false)
}
