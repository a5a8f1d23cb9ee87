package controller

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

const (
	unknown = fleetv1.Presence_PRESENCE_UNSPECIFIED
	online  = fleetv1.Presence_PRESENCE_ONLINE
	offline = fleetv1.Presence_PRESENCE_OFFLINE
)

// world is a controller with the machines 1 to n, of which the first has never been up.
type world struct {
	*Controller
	signer   *statetest.Mesh
	mesh     Mesh
	lastSeen time.Time
	heard    []gossip.Member
	// looks counts the calls of Mesh.Heard.
	looks int
}

func newWorld(t testing.TB, n int) *world {
	w := &world{signer: statetest.New(t, "shop"), lastSeen: time.Now().Add(-time.Hour)}
	neverUp := w.id(1)
	w.mesh = Mesh{WasUp: func(id identity.NodeID) bool { return id != neverUp }, LastSeen: func(string) time.Time { return w.lastSeen }}
	w.mesh.View.Log, w.mesh.Heard = w.signer.Log(), func() []gossip.Member { w.looks++; return w.heard }
	for i := 1; i <= n; i++ {
		w.join(i)
	}
	w.Controller = New(Config{Self: w.mesh.View.Log.Controllers()[0], Mesh: func() Mesh { return w.mesh }, Apply: func(*fleet.Roster) {}})
	return w
}

func (w *world) id(n int) identity.NodeID { return w.signer.Machine(n).ID() }

func (w *world) join(n int, change ...func(*warrenv1.DeviceRecord)) {
	log := w.mesh.View.Log
	w.take(log.Append(w.signer.Append(log, w.signer.Record(log, w.signer.Invite(log, n), n, change...)).GetEntries()...))
}

func (w *world) take(log *trust.Log, err error) {
	w.mesh.View.Log = log
	if err != nil {
		w.signer.TB.Fatal(err)
	}
}

// hear replaces what is known of a machine. One that is unknown has no time.
func (w *world) hear(n int, p fleetv1.Presence) {
	news := gossip.Member{ID: w.id(n), Online: p == online}
	if p != unknown {
		news.Since = time.Now()
	}
	i, known := slices.BinarySearchFunc(w.heard, news, func(a, b gossip.Member) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	if known {
		w.heard[i] = news
	} else {
		w.heard = slices.Insert(w.heard, i, news)
	}
}

// expect checks the presence of the machines from the first on, after some time.
func (w *world) expect(after time.Duration, want ...fleetv1.Presence) {
	w.signer.TB.Helper()
	time.Sleep(after)
	for i, p := range want {
		if got := w.Refresh().Machine(w.id(i + 1).String()).GetPresence(); got != p {
			w.signer.TB.Errorf("machine %d is %s, want %s", i+1, got, p)
		}
	}
}

func TestSilenceAfterAStartIsUnknownAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.expect(0, unknown, unknown)
		w.expect(firstContactTimeout-time.Second, unknown, unknown)
		w.expect(time.Second, unknown, offline)
		if since := w.Roster().Machine(w.id(2).String()).GetSince(); since != w.lastSeen.UnixMilli() {
			t.Errorf("the dead machine is offline since %d", since)
		}
	})
}

func TestAnExpiredMachineIsNotDownWhileItReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		end := statetest.Epoch.Add(trust.ManagedLifetime)
		w.join(2, func(r *warrenv1.DeviceRecord) { r.NotAfter = end.Unix() })
		w.hear(2, offline)
		w.lastSeen = time.Now()
		w.expect(0, unknown, offline)

		w.expect(time.Until(end)+trust.RenewalGrace, unknown, offline)
		w.lastSeen = time.Now()
		w.expect(time.Second, unknown, unknown)
		w.expect(expiredSilence, unknown, offline)
	})
}

func TestAnOverloadedControllerCallsNobodyNewlyOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 7)
		w.Refresh()
		for n, p := range map[int]fleetv1.Presence{3: offline, 4: online, 5: online, 6: online, 7: online} {
			w.hear(n, p)
		}
		w.expect(firstContactTimeout, unknown, offline, offline, online, online, online, online)
		since := w.Roster().Machine(w.id(3).String()).GetSince()

		w.mesh.Overloaded = true
		for n, p := range map[int]fleetv1.Presence{3: unknown, 4: unknown, 5: unknown, 6: offline} {
			w.hear(n, p)
		}
		w.expect(0, unknown, offline, offline, unknown, unknown, unknown, online)
		w.expect(time.Hour, unknown, offline, offline, unknown, unknown, unknown, online)
		if r := w.Roster(); !r.GetOverloaded() || r.Machine(r.GetSelf()).GetPresence() != online {
			t.Errorf("the controller says of itself: overloaded %t, %v", r.GetOverloaded(), r.Machine(r.GetSelf()))
		}

		w.mesh.Overloaded = false
		w.expect(0, unknown, offline, offline, unknown, unknown, offline, online)
		w.hear(4, online)
		w.expect(firstContactTimeout-time.Second, unknown, offline, offline, online, unknown)
		w.expect(time.Second, unknown, offline, offline, online, offline)
		if got := w.Roster().Machine(w.id(3).String()).GetSince(); got != since {
			t.Errorf("a machine that stayed offline is so since %d, and was since %d", got, since)
		}
	})
}

func TestTheWorkOfARosterDoesNotGrowWithTheMesh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 200)
		for n := 1; n <= 200; n++ {
			w.hear(n, online)
		}
		before := w.Refresh()
		if allocs := testing.AllocsPerRun(10, func() { time.Sleep(refreshInterval); w.Refresh() }); allocs > 8 || w.Roster() != before {
			t.Errorf("an idle second allocates %v times, or makes a new roster", allocs)
		}
		looks := w.looks
		w.Refresh()
		if w.looks != looks {
			t.Error("a question right after another went over all machines")
		}
		w.hear(7, offline)
		time.Sleep(refreshInterval)
		after := w.Refresh()
		if diff := after.Diff(before); len(diff.GetRoster().GetMachines()) != 1 || !diff.GetSameReaders() || !after.SameRecords(before) {
			t.Errorf("one machine went, and the difference is %v", diff)
		}
		w.join(201)
		if diff := w.Refresh().Diff(after); len(diff.GetRoster().GetMachines()) != 1 || w.Roster().SameRecords(after) {
			t.Errorf("one machine joined, and the difference is %v", diff)
		}
	})
}

// Both the roster and a copy that follows its differences have to equal one that is made from nothing.
func TestDifferencesAddUpToTheWholeRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 5)
		random := rand.New(rand.NewPCG(30, 1))
		n := 5
		w.mesh.WasUp = func(identity.NodeID) bool { return false }
		told := w.Refresh()
		follower := fleet.NewRoster(proto.CloneOf(told.Roster))
		for step := range 200 {
			some := 1 + random.IntN(n)
			id := w.id(some)
			d, _ := w.mesh.View.Log.Device(id)
			switch random.IntN(8) {
			case 0:
				n++
				w.join(n)
			case 1:
				if d.Revoked {
					continue
				}
				w.take(w.mesh.View.Log.Amend(nil, w.signer.Change(w.mesh.View.Log, &warrenv1.MemberChange{Node: id[:], Name: new("r" + d.Name)}).GetChanges()...))
			case 2:
				if !d.Revoked && step%3 == 0 {
					w.take(w.mesh.View.Log.Revoke(w.signer.Revoke(w.mesh.View.Log, warrenv1.RevocationKind_REVOCATION_KIND_NODE, id[:]).GetRevocation()))
				}
			case 3:
				w.mesh.Documents, w.mesh.View.Leader = []*fleetv1.Document{{Revision: uint64(step)}}[:random.IntN(2)], id
			default:
				w.hear(some, fleetv1.Presence(1+random.IntN(2)))
			}
			w.Refresh()
			if random.IntN(3) == 0 {
				continue // the follower was busy
			}
			follower, told = follower.Patch(proto.CloneOf(w.Roster().Diff(told))), w.Roster()
			whole := (&rosterBuilder{self: w.cfg.Self}).buildRoster(w.mesh, nil, time.Now())
			if !proto.Equal(told.Roster, whole) || !proto.Equal(follower.Roster, whole) {
				t.Fatalf("step %d:\nwhole %v\nkept %v\nfollower %v", step, whole, told.Roster, follower.Roster)
			}
			for _, m := range whole.GetMachines() {
				if !proto.Equal(follower.Machine(m.GetId()), m) {
					t.Fatalf("step %d: the follower does not find %s", step, m.GetName())
				}
			}
		}
	})
}

func BenchmarkRoster(b *testing.B) {
	const machines = 10_000
	w := newWorld(b, machines)
	for n := 1; n <= machines; n++ {
		w.heard = append(w.heard, gossip.Member{ID: w.id(n), Online: true, Since: time.Now()})
	}
	slices.SortFunc(w.heard, func(a, b gossip.Member) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	pictures := [2][]gossip.Member{w.heard, slices.Clone(w.heard)}
	pictures[1][0].Online = false
	for name, change := range map[string]func(int){
		"question": func(int) {},
		"second":   func(int) { w.builder.presenceAt = time.Time{} },
		"presence": func(i int) { w.heard, w.builder.presenceAt = pictures[i%2], time.Time{} },
		"log":      func(int) { w.builder.log = nil },
	} {
		b.Run(name, func(b *testing.B) {
			for i, before := 0, w.Refresh(); b.Loop(); i++ {
				change(i)
				if r := w.Refresh(); r != before {
					r.Diff(before)
					before = r
				}
			}
		})
	}
}
