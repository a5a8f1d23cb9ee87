package gossip

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"warren/mesh/identity"
)

// rest makes a machine's peers quiet, as when a controller answers, or strands it.
func (m *machine) rest(rests bool) {
	m.mu.Lock()
	m.rests, m.stranded = rests, !rests
	m.mu.Unlock()
	m.apply()
}

func (f *fleet) startResting() {
	f.resting = true
	f.startAll()
}

func (o *overlay) carried() (packets, streamed int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.packets, o.streamed
}

// No tunnel is kept open by a pool whose controllers answer, and its members still compare what they hold.
func TestAQuietPoolOnlyComparesNowAndThen(t *testing.T) {
	simulate(t, 6, 1, func(t *testing.T, f *fleet) {
		f.startResting()
		f.machines[0].say(f.endpointsOf(0, 1, false))
		f.machines[1].holds(headOf(5))
		time.Sleep(quietSyncInterval/2 - time.Second)
		if packets, streamed := f.net.carried(); packets+streamed > 0 {
			t.Fatalf("%d packets and %d bytes in streams", packets, streamed)
		}
		f.until(12*quietSyncInterval, "all have the longest log", func() bool {
			return f.all(func(m *machine) bool { return m.pool.state.Load().Head == headOf(5) })
		})
		if packets, _ := f.net.carried(); packets > 0 {
			t.Errorf("%d packets", packets)
		}
	})
}

func TestARevocationCrossesAQuietPool(t *testing.T) {
	simulate(t, 6, 2, func(t *testing.T, f *fleet) {
		f.startResting()
		f.machines[5].crash()
		r := f.revocationOf(testKey(9, 9).ID())
		f.machines[0].say(r)
		f.until(4*time.Second, "all have it", func() bool { return f.all(func(m *machine) bool { return m.has(r) }) })
	})
}

// One that has only lost its way to the controllers is told from a dead one, and gets the news.
func TestAStrandedMemberIsHeardThroughItsPool(t *testing.T) {
	simulate(t, 6, 3, func(t *testing.T, f *fleet) {
		f.startResting()
		alone := f.machines[0]
		signs := func() (counters []uint64) {
			for _, m := range f.machines[1:] {
				m.mu.Lock()
				for _, metadata := range m.signs {
					if a, _ := Glance(metadata); a.ID != alone.id() || !Verify(f.mesh, metadata) {
						t.Errorf("a sign of %s", a.ID)
					} else {
						counters = append(counters, a.Counter)
					}
				}
				m.mu.Unlock()
			}
			slices.Sort(counters)
			return slices.Compact(counters)
		}
		alone.rest(false)
		f.until(3*time.Second, "its pool hears of it", func() bool { return len(signs()) > 0 })
		time.Sleep(time.Minute)
		if n := len(signs()); n < int(time.Minute/StrandedEvery) {
			t.Errorf("%d signs of life in a minute", n)
		}
		for _, m := range f.machines[1:] {
			m.holds(headOf(7))
		}
		f.until(10*time.Second, "it has the new log", func() bool { return alone.pool.state.Load().Head == headOf(7) })

		// A resting member answers its own probes, and must not answer those of others.
		f.machines[5].crash()
		f.until(time.Minute, "it finds the dead one", func() bool { m, _ := alone.sees(f.ids[5]); return !m.Online })

		alone.rest(true)
		time.Sleep(time.Minute)
		before, _ := f.net.carried()
		time.Sleep(time.Minute)
		if after, _ := f.net.carried(); after != before {
			t.Errorf("%d packets a minute after it has its controller back", after-before)
		}
	})
}

func TestAPoolWakesWithoutControllers(t *testing.T) {
	simulate(t, 24, 4, func(t *testing.T, f *fleet) {
		f.batch = func(int) bool { return true }
		f.startResting()
		for _, m := range f.machines {
			m.rest(false)
		}
		f.until(20*time.Second, "all list each other", func() bool { return f.pairs() == 1 })
		f.machines[3].crash()
		f.until(30*time.Second, "all miss the dead one", func() bool {
			return f.all(func(m *machine) bool { return m.online() == 22 })
		})
	})
}

// A member that floods its quiet pool wakes nobody towards anybody else, and stops no revocation.
func TestAFloodDoesNotWakeAPool(t *testing.T) {
	simulate(t, 6, 5, func(t *testing.T, f *fleet) {
		f.startResting()
		flooder, others := f.machines[0], 0
		f.net.tap = func(from netip.AddrPort, to netip.Addr, _ []byte) {
			if from != flooder.host.at && to != flooder.host.at.Addr() {
				f.net.mu.Lock()
				others++
				f.net.mu.Unlock()
			}
		}
		r := f.revocationOf(testKey(9, 9).ID())
		for i := range 2000 {
			s := f.endpointsOf(0, uint64(i+1), false)
			for _, id := range f.ids[1:] {
				flooder.pool.Tell(id, s)
			}
			time.Sleep(2 * time.Millisecond)
			if i == 100 {
				f.machines[1].say(r)
			}
		}
		f.net.mu.Lock()
		defer f.net.mu.Unlock()
		if others > 0 || !f.all(func(m *machine) bool { return m.has(r) }) || f.machines[2].pool.Stats().Limited == 0 {
			t.Errorf("%d packets between the others; %+v", others, f.machines[2].pool.Stats())
		}
	})
}

func TestALateMessageIsNoAlarm(t *testing.T) {
	key, id := testKey(1, 1), identity.MeshID{1}
	table := newPeerTable(testKey(1, 0).ID(), id, func(identity.NodeID) bool { return true })
	var alarms []Event
	table.onEvent = func(e Event) { alarms = append(alarms, e) }
	table.setPeers([]identity.NodeID{key.ID()})
	for _, said := range []struct {
		counter, entries uint64
		alarms           int
	}{{10, 5, 0}, {30, 9, 0}, {20, 7, 0}, {10, 5, 0}, {40, 9, 0}, {15, 6, 0}, {50, 8, 1}} {
		raw := signMeta(key, id, meta{Told: Told{Head: headOf(said.entries)}, counter: said.counter, ceiling: 9})
		if err := table.acceptAlive(key.ID(), key.ID(), raw, 1); err != nil || len(alarms) != said.alarms {
			t.Fatalf("after %+v: %v, alarms %+v", said, err, alarms)
		}
	}
	if alarms[0].Was != headOf(9) {
		t.Errorf("it held %d entries", alarms[0].Was.Entries)
	}
}
