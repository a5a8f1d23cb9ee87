package followers_test

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/followers"
	"warren/node/host/hosttest"
	"warren/node/view"
)

// mesh has devices that each want their neighbour, and follow.
type mesh struct {
	*hosttest.World
	t          *testing.T
	hub        *followers.Hub
	heartbeats *heartbeat.Register
	devices    []trust.Device
	running    sync.WaitGroup

	mu   sync.Mutex
	sent map[string][]*warrenv1.View
}

func (m *mesh) follow(ctx context.Context, d trust.Device, wanted ...identity.NodeID) {
	head, policy := m.Log().Head(), m.View.Now().PolicyHash()
	req := &warrenv1.FollowRequest{Pooled: true, Format: view.Format, Entries: m.Log().Len(), Head: head[:], Policy: policy[:]}
	for _, id := range wanted {
		req.Wanted = append(req.Wanted, id[:])
	}
	m.running.Go(func() {
		err := m.hub.Serve(ctx, d.ID, req, func() error { return nil }, func(v *warrenv1.View) error {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.sent[d.Name] = append(m.sent[d.Name], v)
			return nil
		})
		if err != nil {
			m.t.Error(err)
		}
	})
}

// reaches checks how many members were sent anything within a time, and gives what.
func (m *mesh) reaches(what string, within time.Duration, members int) map[string][]*warrenv1.View {
	m.t.Helper()
	time.Sleep(within)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	sent := m.sent
	m.sent = map[string][]*warrenv1.View{}
	if len(sent) != members {
		m.t.Fatalf("%s reaches %d members, want %d", what, len(sent), members)
	}
	return sent
}

func TestCostFollowsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 40
		m := &mesh{World: hosttest.New(t), t: t, sent: map[string][]*warrenv1.View{}}
		table := heartbeat.NewTable(m.Log().Mesh())
		m.heartbeats = heartbeat.NewRegister(table)
		m.hub = followers.New(followers.Config{Self: m.Self, View: m.View, Presence: table, Checkpoints: func() []*warrenv1.Statement { return nil }})
		for i := range n {
			m.devices = append(m.devices, m.Device(fmt.Sprint("n-", i), fmt.Sprint("n-", i)))
		}
		relay := m.Device("relay", "relay")
		ctx, cancel := context.WithCancel(t.Context())
		defer m.running.Wait()
		defer cancel()
		m.running.Go(func() { _ = m.hub.Run(ctx) })
		synctest.Wait()
		for i, d := range m.devices {
			m.follow(ctx, d, m.devices[i^1].ID)
		}
		m.follow(ctx, relay) // it wants everything
		m.reaches("following", time.Second, n+1)
		m.reaches("an idle hour", time.Hour, 0)

		moved, err := identity.SignEndpoints(m.Node("n-0"), m.Log().Mesh(), []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:1")}, 9, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		m.Merge(&warrenv1.View{FromSequence: m.Log().Len(), Facts: []*warrenv1.Statement{moved}})
		if sent := m.reaches("a new address", time.Hour, 3); len(sent["n-1"][0].GetFacts()) != 1 {
			t.Errorf("its neighbour was sent %v", sent["n-1"])
		}
		m.heartbeats.Attend(m.devices[2].ID, nil)
		if sent := m.reaches("a start", time.Hour, 3); !sent["n-3"][0].GetPresence()[0].GetOnline() {
			t.Errorf("its neighbour was sent %v", sent["n-3"])
		}

		// Some beat is always due, so what is sent at once is told apart by a fresh start of all beats.
		m.RevokeNode(m.Device("stolen", "stolen"))
		m.reaches("a revocation", time.Second, n+1)
		name := "renamed"
		m.Change([]*warrenv1.MemberChange{{Node: m.devices[4].ID[:], Name: &name}})
		m.reaches("a rename", time.Second, 3)
		newcomer := m.Device("new", "new")
		m.reaches("a join", time.Second, 1)
		m.follow(ctx, newcomer, m.devices[6].ID)
		m.hub.Introduce([]identity.NodeID{m.devices[6].ID})
		if sent := m.reaches("its first start", time.Second, 2); len(sent["n-6"][0].GetEntries()) != 1 {
			t.Errorf("the machine that it may meet was sent %v", sent["n-6"])
		}
		for name, sent := range m.reaches("the next beat", time.Minute, n-1) {
			if v := sent[0]; len(sent) != 1 || len(v.GetEntries()) != 1 || len(v.GetRevocations())+len(v.GetFacts())+len(v.GetPolicy()) > 0 {
				t.Errorf("%s was sent %v", name, sent)
			}
		}
	})
}

func TestAnOutdatedMemberGetsRevocationsInAMessageOfTheirOwn(t *testing.T) {
	w := hosttest.New(t)
	cam := w.Device("cam", "cam")
	w.RevokeNode(w.Device("stolen", "stolen"))
	hub := followers.New(followers.Config{Self: w.Self, View: w.View})

	for format, hasEntries := range map[uint32]bool{0: false, command.Previous - 1: false, command.Previous: true} {
		var first *warrenv1.View
		_ = hub.Serve(t.Context(), cam.ID, &warrenv1.FollowRequest{Format: format}, func() error { return nil }, func(v *warrenv1.View) error {
			first = v
			return io.EOF // which ends the stream
		})
		if len(first.GetRevocations()) != 1 || len(first.GetEntries()) > 0 != hasEntries {
			t.Errorf("format %d is first sent %d revocations and %d entries", format, len(first.GetRevocations()), len(first.GetEntries()))
		}
	}
}

func TestEveryControllerTellsRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := hosttest.New(t)
		w.RevokeNode(w.Device("old", "old"))
		hub := followers.New(followers.Config{Self: w.Self, View: w.View, Presence: heartbeat.NewTable(w.Log().Mesh())})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var running sync.WaitGroup
		running.Go(func() { _ = hub.Run(ctx) })
		var told [2][]int
		for i, held := range [][16]byte{gossip.DigestRevocations(w.Log().Revocations()), gossip.DigestRevocations(nil)} {
			running.Go(func() {
				_ = hub.Revocations(ctx, held, func(news []*warrenv1.Statement) error { told[i] = append(told[i], len(news)); return nil })
			})
		}
		for _, name := range []string{"one", "two"} {
			d := w.Device(name, name)
			time.Sleep(time.Second)
			w.RevokeNode(d)
			time.Sleep(time.Second)
		}
		running.Wait()
		if fmt.Sprint(told) != "[[0 1 1] [1 1 1]]" {
			t.Errorf("it told %v", told)
		}
	})
}

// Each message goes to thousands of machines from every controller.
func TestRevocationsAreToldTogetherAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := hosttest.New(t)
		one := w.Device("one", "one")
		two := w.Device("two", "two")
		three := w.Device("three", "three")
		hub := followers.New(followers.Config{Self: w.Self, View: w.View, Presence: heartbeat.NewTable(w.Log().Mesh())})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var running sync.WaitGroup
		var told []int
		running.Go(func() { _ = hub.Run(ctx) })
		running.Go(func() {
			_ = hub.Revocations(ctx, gossip.DigestRevocations(nil), func(news []*warrenv1.Statement) error { told = append(told, len(news)); return nil })
		})
		time.Sleep(time.Second)
		w.RevokeNode(one)
		time.Sleep(300 * time.Millisecond)
		w.RevokeNode(two)
		time.Sleep(time.Second)

		// The replica has its own copies of what gossip brought first, in its own order.
		third, err := trust.SignRevocation(w.Log().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, three.ID[:], "test", time.Now(), w.Owner)
		if err != nil {
			t.Fatal(err)
		}
		heard := w.Log().Revocations()
		ordered, err := trust.Open(w.Log().Mesh(), w.Log().Entries(0), []*warrenv1.Statement{proto.CloneOf(heard[1]), third, proto.CloneOf(heard[0])})
		if err == nil {
			err = w.View.Adopt(ordered, w.View.Now().PolicyText, 1, view.Standing{})
		}
		if err != nil {
			t.Fatal(err)
		}
		running.Wait()
		if fmt.Sprint(told) != "[0 2 1]" {
			t.Errorf("it told %v", told)
		}
	})
}
