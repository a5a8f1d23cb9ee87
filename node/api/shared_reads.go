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

// SharedReads are what the pages of this node share of what they ask others for. A
// nil one knows nothing.
type SharedReads struct {
	asking sync.Mutex // one question at a time; others wait and share it
	at     time.Time
	ledger *warrenv1.LedgerResponse
	// revision is what the view had when the ledger was asked for.
	revision uint64

	mu sync.Mutex
	os map[identity.NodeID]string // as machines said when they asked to be let in
}

// NewSharedReads knows this machine's operating system.
func NewSharedReads(self identity.NodeID, os string) *SharedReads {
	return &SharedReads{os: map[identity.NodeID]string{self: os}}
}

// system is what a machine says it runs on. No right follows from it.
func (s *SharedReads) system(id identity.NodeID) string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.os[id]
}

// look asks a controller for the ledger, however many pages there are, once in
// ledgerEvery; nil where none answers. A ledger has a claim of each machine that joined
// lately, so a long one is fetched less often, and seldom while the revision stands still.
func (s *SharedReads) look(ctx context.Context, m *Member) *warrenv1.LedgerResponse {
	s.asking.Lock()
	defer s.asking.Unlock()
	each := time.Millisecond
	if m.View.Now().Revision == s.revision {
		each = 50 * time.Millisecond
	}
	if time.Since(s.at) < max(ledgerEvery/2, time.Duration(len(s.ledger.GetClaims()))*each) {
		return s.ledger
	}
	s.revision = m.View.Now().Revision
	ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims)
	if err != nil {
		ledger = nil
	}
	s.at = time.Now()
	s.ledger = ledger
	s.learn(ledger, m.log())
	return ledger
}

// maxSystem bounds what a machine calls its system, in bytes.
const maxSystem = 64

// learn takes the systems of members out of their claims.
func (s *SharedReads) learn(ledger *warrenv1.LedgerResponse, log trust.Shown) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range ledger.GetClaims() {
		var claim warrenv1.Claim
		if identity.Decode(c.GetClaim(), identity.TypeClaim, &claim) != nil {
			continue
		}
		d, ok := log.DeviceByKey(claim.GetNode())
		name := claim.GetFacts()["os"]
		if !ok || name == "" || len(name) > maxSystem || name == s.os[d.ID] { // only news is worth a check of its signature
			continue
		}
		if _, err := identity.Open(c.GetClaim(), identity.TypeClaim, &claim); err == nil {
			s.os[d.ID] = name
		}
	}
}

// mayBe refuses a role that the system of a machine cannot have, where that is known.
func (m *Member) mayBe(ctx context.Context, d trust.Device, role string) error {
	if m.SharedReads != nil && m.SharedReads.system(d.ID) == "" {
		m.SharedReads.ask(ctx, m)
	}
	return platform.SystemMayBe(m.SharedReads.system(d.ID), d.Name, role)
}

// ask is look for who cannot do with an answer from before a machine joined.
func (s *SharedReads) ask(ctx context.Context, m *Member) {
	if ledger, err := m.Proposer.Ledger(ctx, proposer.AllClaims); err == nil {
		s.learn(ledger, m.log())
	}
}
