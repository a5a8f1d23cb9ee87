package proposer_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/consensus/store"
	"warren/consensus/store/storetest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
	"warren/node/proposer"
)

// The leader raises the format of commands once every controller that holds
// the log has said that it knows the newer one.
func TestLeaderRaisesTheFormat(t *testing.T) {
	m := statetest.New(t, "acme")
	var network storetest.Network
	open := func(id identity.NodeID) *store.Store {
		s, err := store.Open(store.Config{
			Dir: t.TempDir(), Self: id, Transport: network.Layer(id),
			Now: func() time.Time { return statetest.Epoch.Add(time.Minute) },
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
		return s
	}
	s := open(m.Node.ID())
	old := m.Founding()
	old.Format = 0
	if err := s.Bootstrap(waittest.Context(t), m.Command(old, 0)); err != nil {
		t.Fatal(err)
	}
	founded := make(chan struct{})
	close(founded)
	mute := m.Machine(1).ID() // has a copy of the log, and answers nobody
	cluster := &proposer.Cluster{
		Local: proposer.Local{Store: s, Founded: founded}, Self: m.Node.ID(),
		Remote:       proposer.Remote{Key: m.Node, Controllers: func() []proposer.Controller { return nil }},
		IsController: func() bool { return true },
	}
	checkFormatIsHeldBack(t, m, cluster)
	open(mute)
	if err := s.AddReplica(waittest.Context(t), mute); err != nil {
		t.Fatal(err)
	}
	if err := cluster.Reconcile(waittest.Context(t)); err != nil {
		t.Fatal(err)
	}
	// The trust log does not name it, so that it is out, and holds up nothing.
	for _, v := range s.Voters() {
		if v.Node == mute {
			t.Error("who is no controller is in the cluster")
		}
	}
	if got := s.State().Snapshot().Format(); got != command.Previous {
		t.Errorf("the format is %d, want %d", got, command.Previous)
	}
}

// checkFormatIsHeldBack checks that a leader raises nothing beside an outdated member, or on probation.
func checkFormatIsHeldBack(t *testing.T, m *statetest.Mesh, cluster *proposer.Cluster) {
	ctx := waittest.Context(t)
	inForce := func() uint32 { return cluster.Store.State().Snapshot().Format() }
	before := inForce()

	change := &warrenv1.MembersChanged{Changes: m.Founding().GetEntries()}

	cluster.HasOutdatedMembers = func() bool { return true }
	_, refusal := cluster.Propose(ctx, change)
	if err := cluster.Reconcile(ctx); err != nil || !errors.Is(refusal, state.ErrEarly) || !strings.Contains(refusal.Error(), "069cf475 or later") || inForce() != before {
		t.Fatalf("beside an outdated member the format is %d: %v, %v", inForce(), err, refusal)
	}

	cluster.HasOutdatedMembers = nil
	cluster.OnProbation = func() bool { return true }
	defer func() { cluster.OnProbation = nil }()
	if offered := cluster.Standing().GetFormat(); offered != before {
		t.Errorf("a controller on probation offers format %d to another leader, want %d", offered, before)
	}
	_, refusal = cluster.Propose(ctx, change)
	if err := cluster.Reconcile(ctx); err != nil || !errors.Is(refusal, state.ErrEarly) || inForce() != before {
		t.Fatalf("a leader on probation has format %d: %v, %v", inForce(), err, refusal)
	}
}
