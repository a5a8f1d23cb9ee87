package api

import (
	"context"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/platform"
	"warren/node/proposer"
)

// SharedReads caches the ledger, a controller's list of invites and claims (requests to join), for
// all open console pages of this node. It also remembers each machine's OS, which the claims state.
type SharedReads struct {
	fetchMu   sync.Mutex // held during a fetch, so that concurrent callers share its result
	fetchedAt time.Time
	ledger    *warrenv1.LedgerResponse
	// revision is the revision of the mesh's state when the ledger was fetched.
	revision uint64

	mu sync.Mutex
	os map[identity.NodeID]string // guarded by mu
}

// NewSharedReads returns a cache that knows only this machine's OS.
func NewSharedReads(self identity.NodeID, os string) *SharedReads {
	return &SharedReads{os: map[identity.NodeID]string{self: os}}
}

// osOf returns the OS that a machine claims to run, or "" if it is unknown or s is nil. No right
// depends on the result.
func (s *SharedReads) osOf(id identity.NodeID) string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.os[id]
}

// cachedLedger returns the ledger, or nil if no controller responds. It fetches the ledger about
// once per ledgerInterval, however many pages are open. A ledger has a claim for each machine that
// joined recently, so a long one is fetched less often, and rarely while the revision does not
// change.
func (s *SharedReads) cachedLedger(ctx context.Context, m *Member) *warrenv1.LedgerResponse {
	s.fetchMu.Lock()
	defer s.fetchMu.Unlock()

	// The ledger may get older the more claims it has.
	agePerClaim := time.Millisecond
	if m.View.Now().Revision == s.revision {
		agePerClaim = 50 * time.Millisecond
	}
	if time.Since(s.fetchedAt) < max(ledgerInterval/2, time.Duration(len(s.ledger.GetClaims()))*agePerClaim) {
		return s.ledger
	}

	s.revision = m.View.Now().Revision
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	if err != nil {
		ledger = nil
	}

	s.fetchedAt = time.Now()
	s.ledger = ledger
	s.recordOSes(ledger, m.visibleLog())
	return ledger
}

// maxOSName limits the name that a machine gives for its OS, in bytes.
const maxOSName = 64

// recordOSes stores the OS that each member's claim states.
func (s *SharedReads) recordOSes(ledger *warrenv1.LedgerResponse, log trust.Shown) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range ledger.GetClaims() {
		var claim warrenv1.Claim
		if identity.Decode(c.GetClaim(), identity.TypeClaim, &claim) != nil {
			continue
		}

		d, ok := log.DeviceByKey(claim.GetNode())
		name := claim.GetFacts()["os"]
		isValid := ok && name != "" && len(name) <= maxOSName
		if !isValid || name == s.os[d.ID] { // only a new value is worth a signature check
			continue
		}
		if _, err := identity.Open(c.GetClaim(), identity.TypeClaim, &claim); err == nil {
			s.os[d.ID] = name
		}
	}
}

// checkOSAllowsRole refuses a role that a machine's OS does not support, if its OS is known.
func (m *Member) checkOSAllowsRole(ctx context.Context, d trust.Device, role string) error {
	if m.SharedReads != nil && m.SharedReads.osOf(d.ID) == "" {
		m.SharedReads.refreshOSes(ctx, m)
	}
	return platform.SystemMayBe(m.SharedReads.osOf(d.ID), d.Name, role)
}

// refreshOSes bypasses the cached ledger, which may date from before a machine joined.
func (s *SharedReads) refreshOSes(ctx context.Context, m *Member) {
	if ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims); err == nil {
		s.recordOSes(ledger, m.visibleLog())
	}
}
