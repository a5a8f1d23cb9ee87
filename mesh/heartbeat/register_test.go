package heartbeat

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/internal/testing/faulttest"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

var meshID = identity.MeshID{1}

func run(t *testing.T, story func(t *testing.T, r *Register)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := NewRegister(NewTable(meshID))
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { _ = r.Run(ctx) })
		story(t, r)
	})
}

func (r *Register) is(t *testing.T, id identity.NodeID, after time.Duration, want string) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	got := "offline"
	switch m := r.table.Get(id).Member(id); {
	case m.Online:
		got = "online"
	case m.Since.IsZero():
		got = "unknown"
	case m.Asleep():
		got = "asleep"
	}
	if got != want {
		t.Fatalf("it is %s, want %s", got, want)
	}
}

func newKey(t *testing.T) identity.NodeKey {
	t.Helper()
	key, err := identity.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestAMachineIsOnlineWhileItAttends(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		id, seen := identity.NodeID{1}, time.Now().Add(-time.Hour)
		r.Expect(id, func() time.Time { return seen })
		r.is(t, id, firstContactTimeout-tick, "unknown")
		r.is(t, id, 2*tick, "offline")
		if since := r.table.Get(id).Since; !since.Equal(seen) {
			t.Errorf("offline since %s", since)
		}
		leave := r.Attend(id, nil)
		r.is(t, id, time.Hour, "online")
		_, version := r.table.Since(0, nil)
		leave()
		r.is(t, id, gracePeriod-tick, "online")
		first, second := r.Attend(id, nil), r.Attend(id, nil)
		first()
		r.is(t, id, time.Hour, "online")
		if news, _ := r.table.Since(version, nil); len(news) > 0 {
			t.Errorf("connecting again was news: %v", news)
		}
		second()
		r.is(t, id, gracePeriod+tick, "offline")
	})
}

func TestAMachineThatReachesOneControllerIsOnlineAtAll(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		key, other := newKey(t), NewRegister(NewTable(meshID))
		id := key.ID()
		here, there := r.Witness(), other.Witness()
		tell := func() {
			news, _ := other.Attending().Since(0, nil)
			here.Take(news)
			news, _ = r.Attending().Since(0, nil)
			there.Take(news)
		}
		leave := other.Attend(id, gossip.Sign(key, meshID, 1, 0))
		tell()
		r.is(t, id, time.Hour, "online")
		other.Hear(id, gossip.Sign(key, meshID, 2, gossip.Suspending))
		tell()
		r.is(t, id, 0, "asleep")
		other.Hear(id, gossip.Sign(key, meshID, 3, 0))
		tell()
		r.is(t, id, 0, "online")
		leave()
		tell()
		tell() // the two do not keep it alive for each other
		r.is(t, id, gracePeriod+tick, "offline")

		other.Attend(id, nil)
		tell()
		r.is(t, id, 0, "online")
		here.Close()
		r.is(t, id, gracePeriod+tick, "offline")
		r.Forget()
		r.is(t, id, 0, "unknown")
	})
}

func TestSleep(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		key := newKey(t)
		id := key.ID()
		leave := r.Attend(id, gossip.Sign(key, meshID, 1, 0))
		asleep := gossip.Sign(key, meshID, 2, gossip.Suspending)
		r.Hear(identity.NodeID{9}, asleep)
		r.is(t, id, 0, "online") // only the machine itself says so
		r.Hear(id, asleep)
		r.is(t, id, 0, "asleep")
		leave()
		r.is(t, id, time.Hour, "asleep")

		laptop := NewTable(meshID)
		news, _ := r.table.Since(0, nil)
		laptop.Take(news)
		if got := laptop.Asleep(); len(got) != 1 || got[0].ID != id {
			t.Errorf("a follower finds %v asleep", got)
		}
		r.Attend(id, gossip.Sign(key, meshID, 3, 0))()
		r.is(t, id, time.Minute, "offline") // the old sleep does not hide the crash
	})
}

func TestOnlyItsOwnFreshSignsKeepAStrandedMachineOnline(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		key, neighbour := newKey(t), identity.NodeID{9}
		id := key.ID()
		r.Attend(id, gossip.Sign(key, meshID, 1, 0))()
		var sign []byte
		for i := range uint64(100) {
			sign = gossip.Sign(key, meshID, 2+i, gossip.Stranded)
			r.Hear(neighbour, sign)
			r.is(t, id, 2*gossip.StrandedEvery, "online")
		}
		for range 2 {
			r.Hear(neighbour, sign)
			r.Hear(neighbour, gossip.Sign(key, identity.MeshID{2}, 500, gossip.Stranded))
			r.Hear(neighbour, gossip.Sign(key, meshID, 500, 0))
			r.is(t, id, gossip.StrandedEvery+tick, "offline")
		}
	})
}

func TestAnOverloadedControllerCallsNobodyOffline(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		late := func(d time.Duration) {
			r.load.mu.Lock()
			defer r.load.mu.Unlock()
			r.load.recordDelay(d)
		}
		dead, silent := identity.NodeID{1}, identity.NodeID{2}
		r.Attend(dead, nil)()
		leave := r.Attend(silent, nil)
		for range 30 {
			late(0)
			time.Sleep(tick)
		}
		late(2 * time.Second)
		if !r.Load().Since().IsZero() {
			t.Error("one short stall is an overload")
		}
		leave()
		for range 120 {
			late(time.Second)
			time.Sleep(tick)
		}
		r.is(t, silent, 0, "unknown")
		r.is(t, dead, 0, "offline")
		r.is(t, silent, firstContactTimeout, "unknown")
		if !r.Load().Since().IsZero() {
			t.Error("the overload does not end")
		}
		r.is(t, silent, 25*time.Second, "offline")
	})
}

// TestFaultHeartbeatsOnABadNetwork: 3,000 machines, 5 % of packets lost and 300 ms for each round trip,
// for an hour. TCP is modelled: what is lost is sent again after a timeout that doubles, a ping
// that is unanswered for 10 s ends the connection, and the machine connects again in four round trips.
func TestFaultHeartbeatsOnABadNetwork(t *testing.T) {
	fault := faulttest.Begin(t, "heartbeats on a bad network")
	machines, seed := fault.Pick(300, 3000), fault.Rand(0).Uint64()
	run(t, func(t *testing.T, r *Register) {
		var all sync.WaitGroup
		end := time.Now().Add(time.Hour)
		for i := range machines {
			chance, id := rand.New(rand.NewPCG(seed, uint64(i))), identity.NodeID{byte(i), byte(i >> 8)}
			trips := func(n int, timeout time.Duration) (took time.Duration) {
				for range 2 * n {
					for wait := timeout; chance.Float64() < 0.05; wait *= 2 {
						took += wait
					}
					took += 150 * time.Millisecond
				}
				return took
			}
			all.Go(func() {
				for leave := r.Attend(id, nil); time.Now().Before(end); {
					answer := trips(1, 500*time.Millisecond)
					time.Sleep(10*time.Second + min(answer, 10*time.Second))
					if answer > 10*time.Second {
						leave()
						time.Sleep(trips(1, time.Second) + trips(3, 500*time.Millisecond))
						leave = r.Attend(id, nil)
					}
				}
			})
		}
		all.Wait()
		if _, changes := r.table.Since(0, nil); changes != uint64(machines) {
			t.Errorf("%d changes of %d machines that came once and stayed", changes, machines)
		}
		fault.Figure("machines", machines)
	})
}
