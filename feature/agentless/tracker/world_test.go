package tracker

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/source"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/peertls"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unable  = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

// world is a controller with a real roster, catalogue and signed sources. The telemetry
// program, gossip and Raft are fakes. Paris has the gateways gw1 and gw2, and the device desk.
type world struct {
	*hosttest.World
	*controller.Controller
	t       testing.TB
	tracker *Tracker
	feature host.Feature
	dir     string
	catalog *catalog.Catalog
	set     document.Set
	// down are the machines that gossip has lost, and leaderless is that no leader is known.
	down       map[string]bool
	leaderless bool
	// stored are the devices whose polls the telemetry program has been given.
	stored []string
	// full makes it refuse them.
	full     bool
	sequence uint64
}

// inWorld runs a test on a fake clock.
func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t)) })
}

func newWorld(t testing.TB) *world {
	w := &world{World: hosttest.New(t), t: t, dir: t.TempDir(), down: map[string]bool{}}
	w.MemberAt("gw1", "gateway", "Paris")
	w.MemberAt("gw2", "gateway", "Paris")
	w.MemberAt("desk", "device", "Paris")
	w.start()
	return w
}

// start starts the controller again.
func (w *world) start() {
	w.tracker, w.catalog = &Tracker{}, catalog.New(catalog.Config{Dir: w.dir, Log: w.Host.Machine.Log})
	w.feature = w.tracker.Feature(w)
	started := time.Now()
	w.Controller = controller.New(controller.Config{
		Self: w.Self, Agentless: w.feature.Agentless, Routes: w.feature.Controller, Apply: w.catalog.Apply, Allow: func(context.Context, identity.NodeID) error { return nil },
		Mesh: func() controller.Mesh {
			m := controller.Mesh{View: w.View.Now(), WasUp: func(identity.NodeID) bool { return false }}
			if !w.leaderless {
				m.View.Leader = w.Self
			}
			var heard []gossip.Member
			for d := range w.Log().Devices() {
				heard = append(heard, gossip.Member{ID: d.ID, Online: !w.down[d.Name], Since: started})
			}
			slices.SortFunc(heard, func(a, b gossip.Member) int { return slices.Compare(a.ID[:], b.ID[:]) })
			m.Heard = func() []gossip.Member { return heard }
			return m
		},
	})
	w.Host.Controller = w
	w.feature.Open(w.Host)
	w.Refresh()
}

func (w *world) State() *state.State     { return state.New() }
func (w *world) Documents() document.Set { return w.set }

func (w *world) Backup(context.Context) ([]byte, error) { return nil, nil }
func (w *world) Confirmed(context.Context) bool         { return true }
func (w *world) Catalog() *catalog.Catalog              { return w.catalog }

func (w *world) DeliverSamples(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if w.full {
		return nil, errors.New("the disk is full")
	}
	receipt := &fleetv1.Receipt{}
	for _, e := range b.GetEntries() {
		for _, p := range must(source.Decode(e.GetBody())).GetPolls() {
			w.stored = append(w.stored, w.Roster().Machine(p.GetDevice()).GetName())
		}
		receipt.Sequence = e.GetSequence()
	}
	return receipt, nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) same(what string, got, want any) {
	w.t.Helper()
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		w.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (w *world) id(member string) string { return w.Node(member).ID().String() }

func sourceID(name string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(name)))[:fleet.SourceIDLength]
}

func deviceID(name string) string { return fleet.DeviceID(sourceID(name), "") }

// sign stores a source in Paris that is polled once a minute.
func (w *world) sign(name string, edit ...func(*agentlessv1.Source)) {
	s := &agentlessv1.Source{Id: sourceID(name), Name: name, Kind: "ping", Target: "192.0.2.1", Site: "Paris", EveryMs: 60_000}
	for _, e := range edit {
		e(s)
	}
	w.put(document.Draft{Name: name, Body: must(proto.Marshal(s))})
}

func (w *world) put(d document.Draft) {
	d.Kind = document.Source
	d.Revision = 1
	d.Seen = w.set.Sequence()
	if held := w.set.History(d.Kind, d.Name); len(held) > 0 {
		d.Revision += held[0].Revision
	}
	var err error
	if w.set, _, err = w.set.Put(must(d.Sign(w.Log(), w.Owner)), w.Log(), time.Now()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) polledBy(member string) func(*agentlessv1.Source) {
	return func(s *agentlessv1.Source) { s.Pollers = []string{w.id(member)} }
}

// technician adds one who works from a machine of the same name.
func (w *world) technician(name string) {
	node := w.MemberAt(name, "technician", "").ID
	w.Add(&warrenv1.TechnicianRecord{Name: name, Key: w.Node("person " + name).Public(), Node: node[:], NotBefore: time.Now().Unix()})
}

func (w *world) grant(text string) {
	_, revision := w.Log().Policy()
	hash := sha256.Sum256([]byte(text))
	s := w.Sign(&warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1})
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{s}, Policy: []byte(text)})
	if err := w.View.Now().PolicyErr; err != nil {
		w.t.Fatal(err)
	}
}

// from is a client that asks the controller as a machine.
func (w *world) from(id identity.NodeID) *http.Client {
	return &http.Client{Transport: controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
		answer := httptest.NewRecorder()
		w.ServeHTTP(answer, r.WithContext(peertls.WithPeer(r.Context(), peertls.Peer{ID: id})))
		return answer.Result(), nil
	})}
}

func pollOf(name string, state agentlessv1.PollState, reason string) *agentlessv1.Poll {
	return &agentlessv1.Poll{Device: deviceID(name), State: state, Reason: reason}
}

func (w *world) entry(age time.Duration, polls ...*agentlessv1.Poll) *fleetv1.Entry {
	w.sequence++
	return &fleetv1.Entry{Sequence: w.sequence, AgeMs: uint64(age.Milliseconds()), Body: must(source.Encode(&agentlessv1.Report{Polls: polls}))}
}

// deliver returns the receipt, or -1 where the batch is refused.
func (w *world) deliver(poller string, lane fleet.Lane, entries ...*fleetv1.Entry) int {
	batch := &fleetv1.Batch{Node: w.id(poller), Lane: string(lane), Stream: uint64(poller[len(poller)-1]), Entries: entries}
	for _, l := range w.feature.Lanes {
		if l.Name != lane {
			continue
		}
		if receipt, err := l.Receive(w.t.Context(), proto.CloneOf(batch)); err == nil {
			return int(receipt.GetSequence())
		}
	}
	return -1
}

func (w *world) report(poller string, age time.Duration, polls ...*agentlessv1.Poll) int {
	return w.deliver(poller, fleet.PolledSamples, w.entry(age, polls...))
}

// wait lets time pass, with the controller looking at its roster each second.
func (w *world) wait(d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		w.Refresh()
	}
}

// is checks how a device is a second later.
func (w *world) is(name, want string) {
	w.t.Helper()
	w.wait(time.Second)
	m := w.Roster().Machine(deviceID(name))
	r := m.GetPolled().GetRecord()
	got := fmt.Sprintf("%s %s: %s", catalog.FormatPresence(m.GetPresence()), r.GetPoller(), r.GetReason())
	if m.GetPolled().GetUnpolled() {
		got += " (unpolled)"
	}
	w.same(name, got, want)
}
