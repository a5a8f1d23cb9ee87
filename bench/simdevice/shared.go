package simdevice

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
)

// shared is what the members of a Crowd verify once for all of them: the entries of the
// trust log, and what the controllers state of themselves.
type shared struct {
	growing sync.Mutex
	log     atomic.Pointer[trust.Log]
	places  sync.Map // of identity.NodeID to identity.Endpoints
	trouble atomic.Pointer[error]
	// handshakes is a semaphore for the handshakes that are under way.
	handshakes chan struct{}
	// packages is nil unless Crowd.ReportPackages has set it.
	packages func(number int) *fleetv1.PackageList
}

// handshakesAtOnce keeps each handshake as quick as that of a machine with a CPU of its own.
const handshakesAtOnce = 64

// turn waits until a member may begin a handshake, or fetch the log.
func (s *shared) turn(ctx context.Context) (done func(), err error) {
	select {
	case s.handshakes <- struct{}{}:
		return sync.OnceFunc(func() { <-s.handshakes }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *shared) trust() *trust.Log { return s.log.Load() }

// learn takes what is new in v.
func (s *shared) learn(id identity.MeshID, v *warrenv1.View) error {
	if err := s.grow(id, v); err != nil {
		return err
	}
	for _, fact := range v.GetFacts() {
		if node := mesh.Subject(fact); s.trust().IsController(node) && !s.holds(node, fact) {
			if e, err := identity.OpenEndpoints(fact, id); err == nil && e.Counter > s.place(node).Counter {
				s.places.Store(node, e)
			}
		}
	}
	return nil
}

// holds reports that a fact is no newer statement of a controller's endpoints, and so needs no verifying.
func (s *shared) holds(node identity.NodeID, fact *warrenv1.Statement) bool {
	var e warrenv1.Endpoints
	return identity.Decode(fact, identity.TypeEndpoints, &e) != nil || e.GetCounter() <= s.place(node).Counter
}

func (s *shared) grow(id identity.MeshID, v *warrenv1.View) (err error) {
	from := v.GetFromSequence()
	entries := v.GetEntries()
	if log := s.trust(); log != nil && from+uint64(len(entries)) <= log.Len() {
		return nil
	}
	s.growing.Lock()
	defer s.growing.Unlock()
	log := s.trust()
	switch {
	case log == nil:
		log, err = trust.Open(id, entries, v.GetRevocations())
	case from <= log.Len() && log.Len() < from+uint64(len(entries)):
		log, _, err = log.Extend(entries[log.Len()-from:], v.GetRevocations())
	}
	if err == nil {
		s.log.Store(log)
	}
	return err
}

func (s *shared) place(controller identity.NodeID) identity.Endpoints {
	found, _ := s.places.Load(controller)
	e, _ := found.(identity.Endpoints)
	return e
}

// controllers are in the order in which a member prefers them.
func (s *shared) controllers(member identity.NodeID) []identity.NodeID {
	rank := func(id identity.NodeID) []byte {
		sum := sha256.Sum256(slices.Concat(member[:], id[:]))
		return sum[:]
	}
	all := s.trust().Controllers()
	slices.SortFunc(all, func(a, b identity.NodeID) int { return bytes.Compare(rank(a), rank(b)) })
	return all
}
