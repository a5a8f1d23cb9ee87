package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/presence"
)

// told is gossip that a test writes.
type told struct {
	mu sync.Mutex
	up map[identity.NodeID]bool
}

func (g *told) Picture() (out []gossip.Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, up := range g.up {
		out = append(out, gossip.Member{ID: id, Online: up})
	}
	return out
}

func newWatcher(r *Member) *watcher {
	return &watcher{member: r, changed: map[string]bool{}, dirtyDevices: map[identity.NodeID]bool{}, dirtyPeers: map[identity.NodeID]bool{}}
}

// TestWatcher: what changes is told once, and what does not is not.
func TestWatcher(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	kiosk := w.Device("kiosk", "kiosk")
	r := w.member()
	g := &told{up: map[identity.NodeID]bool{}}
	w.Picture, r.SharedReads = g.Picture, NewSharedReads(r.Self, "linux")
	ctx, cancel := context.WithCancel(t.Context())
	sent := make(chan *warrenv1.WatchResponse)
	looked := make(chan []presence.Path)
	ledgers := make(chan *warrenv1.LedgerResponse)
	send := func(m *warrenv1.WatchResponse) error {
		select {
		case sent <- m:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	var refusal error
	var admitting sync.Mutex
	admit := func() error {
		admitting.Lock()
		defer admitting.Unlock()
		return refusal
	}
	done := make(chan error, 1)
	watching, polled := newWatcher(r), make(chan agentlessDigest)
	watching.agentlessDigests = polled
	go func() { done <- watching.run(ctx, send, admit, looked, ledgers) }()
	hears := func(what string) *warrenv1.WatchResponse {
		t.Helper()
		select {
		case m := <-sent:
			return m
		case err := <-done:
			t.Fatalf("%s: the watcher ended: %v", what, err)
		case <-time.After(waittest.Patience):
			t.Fatalf("%s: nothing is told", what)
		}
		return nil
	}
	want := func(what string, m *warrenv1.WatchResponse, topics ...string) {
		t.Helper()
		got := slices.Sorted(slices.Values(m.GetChanged()))
		slices.Sort(topics)
		if !slices.Equal(got, topics) {
			t.Errorf("%s: %q changed, want %q", what, got, topics)
		}
	}
	if m := hears("the beginning"); len(m.GetChanged()) != len(allTopics()) || len(m.GetDevices()) != 0 {
		t.Errorf("the beginning: %v", m)
	}
	polled <- agentlessDigest{records: [sha256.Size]byte{1}}
	want("a device without an agent", hears("a device without an agent"), "agentless")
	polled <- agentlessDigest{records: [sha256.Size]byte{1}, deviceSets: 1}
	want("a sensor", hears("a sensor"), "many")
	polled <- agentlessDigest{records: [sha256.Size]byte{1}, deviceSets: 1}
	web := w.Device("web", "web")
	m := hears("a new device")
	want("a new device", m, "status", "devices", "controllers", "technicians", "invites")
	if len(m.GetDevices()) != 1 || m.GetDevices()[0].GetName() != "web" {
		t.Errorf("rows of a new device: %v", m.GetDevices())
	}
	g.mu.Lock()
	g.up[kiosk.ID] = true
	g.mu.Unlock()
	m = hears("one that comes up")
	want("one that comes up", m, "status", "devices")
	if len(m.GetDevices()) != 1 || m.GetDevices()[0].GetName() != "kiosk" || !m.GetDevices()[0].GetOnline() {
		t.Errorf("rows of one that comes up: %v", m.GetDevices())
	}
	lan := presence.Path{ID: kiosk.ID, Online: true, Pong: mesh.Pong{Kind: mesh.PathLAN}}
	looked <- []presence.Path{lan}
	slower := lan
	slower.Pong.RTT = time.Second
	looked <- []presence.Path{slower}
	// The same way, only slower, is no news; another way is.
	other := lan
	other.Pong.Kind = mesh.PathMemberUDP
	looked <- []presence.Path{other}
	m = hears("another way")
	want("another way", m, "status", "peers")
	if len(m.GetPeers()) != 1 || m.GetPeers()[0].GetPath().GetKind() != "member-udp" {
		t.Errorf("peers: %v", m.GetPeers())
	}
	ledgers <- &warrenv1.LedgerResponse{}
	want("the first ledger", hears("the first ledger"), "pending", "invites")
	ledgers <- &warrenv1.LedgerResponse{}
	ledgers <- nil
	ledgers <- &warrenv1.LedgerResponse{Claims: []*warrenv1.StoredClaim{{From: "x"}}}
	want("a claim", hears("a claim"), "pending", "invites")
	w.RevokeNode(web)
	m = hears("a revocation")
	if len(m.GetDevices()) != 1 || !m.GetDevices()[0].GetRevoked() {
		t.Errorf("rows of a revocation: %v", m.GetDevices())
	}
	admitting.Lock()
	refusal = errors.New("no more")
	admitting.Unlock()
	if err := <-done; !errors.Is(err, refusal) {
		t.Errorf("who is not answered any more: %v", err)
	}
	cancel()
}

func TestAnIdleSecondOfAWatcherDoesNotGoOverTheDevices(t *testing.T) {
	world := newWorld(t)
	first := world.Device("first", "first")
	for i := range 30 {
		world.Device(fmt.Sprint("d-", i), fmt.Sprint("d-", i))
	}
	picture := []gossip.Member{{ID: first.ID}}
	world.Picture = func() []gossip.Member { return picture }
	w := newWatcher(world.member())
	w.takeBaseline()
	w.checkPresenceAndSessions()
	w.takePending()
	rested := time.Now().Add(time.Hour)
	w.refreshed = rested
	w.checkPresenceAndSessions()
	if w.refreshed != rested {
		t.Error("the rows were refreshed although nobody came or went")
	}
	picture = []gossip.Member{{ID: first.ID, Online: true}}
	w.checkPresenceAndSessions()
	if len(w.takePending().GetDevices()) != 1 {
		t.Error("a device that came up has to wait")
	}
}

func TestALongLedgerIsFetchedSeldomUnlessSomethingHappens(t *testing.T) {
	world := newWorld(t)
	m := world.member()
	reads, long := NewSharedReads(m.Self, "linux"), &warrenv1.LedgerResponse{Claims: make([]*warrenv1.StoredClaim, 3000)}
	world.Ledger = long
	reads.cachedLedger(t.Context(), m)
	world.Ledger, reads.fetchedAt = &warrenv1.LedgerResponse{}, time.Now().Add(-2*ledgerInterval)
	if reads.cachedLedger(t.Context(), m) != long {
		t.Error("it was fetched again at the same revision")
	}
	reads.revision--
	if reads.cachedLedger(t.Context(), m) == long {
		t.Error("it was not fetched again at a new revision")
	}
}

// BenchmarkRefresh is what a page costs when somebody comes or goes in a large mesh.
func BenchmarkRefresh(b *testing.B) {
	const devices = 1000 // each rewrites the view, so more take minutes to make
	world := newWorld(b)
	for i := range devices {
		name := fmt.Sprintf("d-%d", i)
		world.Device(name, name)
	}
	r := world.member()
	w := newWatcher(r)
	w.takeBaseline()
	_ = w.takePending()
	b.ResetTimer()
	for range b.N {
		w.refreshRows()
	}
	if len(w.changed) != 0 {
		b.Fatalf("changed: %v", w.changed)
	}
}
