package store

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/consensus/store/storetest"
	"warren/internal/testing/waittest"
)

func TestAReplacedStateReachesEveryController(t *testing.T) {
	c := three(t)
	longer, err := c.Log().Append(c.Technician(c.Log(), "anna", 7).GetEntries()...)
	if err != nil {
		t.Fatal(err)
	}
	c.propose(t, 1)

	c.led(t, func(ctx context.Context, leader *running) error {
		return leader.Replace(ctx, func(current state.View, revision uint64) ([]byte, error) {
			return current.CaughtUp(longer, current.Policy(), revision, statetest.Epoch)
		})
	})
	c.propose(t, 2)

	for _, s := range c.stores {
		c.await(t, s, func(s *running) bool {
			log := s.State().Log()
			return log.Head() == longer.Head() && len(log.Revocations()) == 2
		})
	}
}

func TestReplaceRefusesABadSnapshotAndSurvivesACrash(t *testing.T) {
	m := statetest.New(t, "acme")
	ctx := waittest.Context(t)
	dir := t.TempDir()
	s := start(t, config(dir, m.Node.ID(), &storetest.Network{}))
	if err := s.Bootstrap(ctx, founding(t, m)); err != nil {
		t.Fatal(err)
	}
	err := s.Replace(ctx, func(state.View, uint64) ([]byte, error) { return []byte("nonsense"), nil })
	if !errors.Is(err, state.ErrSnapshot) {
		t.Fatalf("a snapshot of nonsense: %v", err)
	}

	// Raft has stored the snapshot, and has not emptied the log yet.
	snapshot, err := s.State().Marshal()
	if err != nil {
		t.Fatal(err)
	}
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, s.raft.LastIndex()+1, s.raft.CurrentTerm(), singleVoterConfig(m.Node.ID()), 1, addressEncoder(m.Node.ID()))
	if err != nil {
		t.Fatal(err)
	}
	_, err = sink.Write(snapshot)
	if err := errors.Join(err, sink.Close(), s.stop(t)); err != nil {
		t.Fatal(err)
	}

	s = start(t, config(dir, m.Node.ID(), &storetest.Network{}))
	if _, err := s.Propose(ctx, revocation(t, m, m.Log(), 1)); err != nil {
		t.Errorf("a command after the crash: %v", err)
	}
}
