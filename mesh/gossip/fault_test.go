package gossip

import (
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// TestFaultR06: with every controller dead, what technicians revoke reaches all
// machines within 10 s, where devices meet technicians and controllers only.
// The fleet runs in virtual time, each packet 10 to 30 ms on its way, 2 % lost.
func TestFaultR06(t *testing.T) {
	waittest.Long(t)
	unlessRaced(t, 100)
	fault := faulttest.Begin(t, "R-06 by gossip alone")
	n, many := fault.Pick(100, 300), fault.Pick(20, 200)
	const controllers, technicians = 3, 4
	chance := fault.Rand(0)
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, n, chance.Uint64())
		defer f.stopAll()
		f.meets = func(a, b int) bool { return min(a, b) < controllers+technicians }
		f.net.loss = 0.02
		f.startAll()
		peers := func(m *machine) int {
			if m.n < controllers+technicians {
				return n - 1
			}
			return controllers + technicians
		}
		f.until(3*time.Minute, "join", func() bool {
			return f.all(func(m *machine) bool { return m.online() >= peers(m)*9/10 })
		})
		for i := range controllers {
			f.machines[i].crash()
		}
		var took []time.Duration
		for i := range many {
			time.Sleep(time.Duration(chance.Int64N(int64(2 * time.Second))))
			r := f.revocationOf(testKey(99, uint64(i)).ID())
			began := time.Now()
			f.machines[controllers+chance.IntN(technicians)].say(r)
			f.until(30*time.Second, "a revocation", func() bool {
				return f.all(func(m *machine) bool { return m.has(r) })
			})
			for _, m := range f.machines[controllers:] {
				m.mu.Lock()
				took = append(took, m.learnt[identity.HashOf(r)].Sub(began))
				m.mu.Unlock()
			}
		}
		slices.Sort(took)
		p99, worst := took[len(took)*99/100], took[len(took)-1]
		fault.Figure("machines", n)
		fault.Figure("revocations", many)
		fault.Figure("p50_ms", took[len(took)/2].Milliseconds())
		fault.Figure("p99_ms", p99.Milliseconds())
		fault.Figure("worst_ms", worst.Milliseconds())
		if p99 > 10*time.Second {
			t.Errorf("99 of 100 had it after %s", p99)
		}
	})
}

// badNetworks plays a story in a pool that has its controllers, with 5 % of packets lost and 300 ms
// for a round trip, and again with 300 ms for each way.
func badNetworks(t *testing.T, id string, story func(t *testing.T, f *fleet, fault *faulttest.Run)) {
	waittest.Long(t)
	unlessRaced(t, 8)
	for _, delay := range []time.Duration{150 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			fault := faulttest.Begin(t, id)
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, fault.Pick(8, 24), fault.Rand(0).Uint64())
				defer f.stopAll()
				f.batch = func(int) bool { return true }
				f.net.loss = 0.05
				f.net.delay = delay
				fault.Figure("machines", len(f.machines))
				fault.Figure("one_way_ms", delay.Milliseconds())
				f.startResting()
				story(t, f, fault)
			})
		})
	}
}

// strandAll takes the controllers from every machine, and waits until they list each other.
func (f *fleet) strandAll() {
	for _, m := range f.machines {
		m.rest(false)
	}
	f.until(2*time.Minute, "join", func() bool { return f.pairs() == 1 })
}

// nobodyDiedSince checks that none of some machines has missed another of them.
func (f *fleet) nobodyDiedSince(began time.Time, machines []*machine) {
	f.t.Helper()
	for _, m := range machines {
		for _, other := range machines {
			if peer, ok := m.sees(other.id()); ok && (!peer.Online || peer.Since.After(began)) {
				f.t.Errorf("machine %d took machine %d for dead at about %s", m.n, other.n, peer.Since.Sub(began))
				return
			}
		}
	}
}

// TestFaultPoolOnABadNetwork: a pool that has no controller takes nobody for dead in an hour, and
// still finds who is.
func TestFaultPoolOnABadNetwork(t *testing.T) {
	badNetworks(t, "a pool on a bad network", func(_ *testing.T, f *fleet, fault *faulttest.Run) {
		f.strandAll()
		began := time.Now()
		time.Sleep(time.Duration(fault.Pick(15, 60)) * time.Minute)
		f.nobodyDiedSince(began, f.machines)
		f.machines[0].crash()
		took := f.until(45*time.Second, "a death", func() bool {
			return f.all(func(m *machine) bool { return m.online() == len(f.machines)-2 })
		})
		fault.Figure("death_seconds", took.Seconds())
	})
}

// longestSilence is the longest time since began in which no machine has heard a sign of life with
// a higher counter than before. The controllers take no other.
func (f *fleet) longestSilence(began time.Time, counter uint64) (longest time.Duration) {
	first := map[uint64]time.Time{math.MaxUint64: time.Now()}
	for _, m := range f.machines {
		m.mu.Lock()
		for i, metadata := range m.signs {
			a, _ := Glance(metadata)
			if at, known := first[a.Counter]; a.Counter > counter && (!known || m.signed[i].Before(at)) {
				first[a.Counter] = m.signed[i]
			}
		}
		m.mu.Unlock()
	}
	for _, counter := range slices.Sorted(maps.Keys(first)) {
		longest = max(longest, first[counter].Sub(began))
		began = first[counter]
	}
	return longest
}

// TestFaultSignsOfLifeOnABadNetwork: the one member that reaches no controller is heard of for an
// hour, with no gap of three signs, after which the controllers would call it dead.
func TestFaultSignsOfLifeOnABadNetwork(t *testing.T) {
	badNetworks(t, "signs of life on a bad network", func(t *testing.T, f *fleet, fault *faulttest.Run) {
		began := time.Now()
		f.machines[0].rest(false)
		time.Sleep(time.Duration(fault.Pick(15, 60)) * time.Minute)
		silence := f.longestSilence(began, 0)
		if silence > 2*StrandedEvery+StrandedEvery/2 {
			t.Errorf("its pool heard nothing new for %s", silence)
		}
		fault.Figure("longest_silence_seconds", silence.Seconds())
	})
}

// TestFaultAStrandedMemberWhoseClockJumps: signs of life are counted by the clock. They go on when
// it jumps ahead, when it comes back, and when the machine then starts with the earlier time.
func TestFaultAStrandedMemberWhoseClockJumps(t *testing.T) {
	fault := faulttest.Begin(t, "a stranded member whose clock jumps")
	for round := range uint64(fault.Pick(2, 50)) {
		chance := fault.Rand(round)
		simulate(t, 3+chance.IntN(4), chance.Uint64(), func(t *testing.T, f *fleet) {
			heard := func(what string, above uint64) {
				t.Helper()
				began := time.Now()
				time.Sleep(2 * time.Minute)
				if silence := f.longestSilence(began, above); silence > 2*StrandedEvery {
					t.Fatalf("%s, its pool heard nothing new for %s", what, silence)
				}
			}
			f.startResting()
			m := f.machines[0]
			m.rest(false)
			heard("at first", 0)

			ahead := time.Now().Add(time.Hour + time.Duration(chance.Int64N(int64(365*24*time.Hour))))
			m.pool.peers.mu.Lock()
			m.pool.peers.local.counter = uint64(ahead.UnixMilli())
			m.pool.peers.mu.Unlock()
			heard("with its clock ahead and back", uint64(ahead.UnixMilli()))

			last, _ := Glance(m.pool.Metadata())
			m.crash()
			time.Sleep([]time.Duration{5 * time.Second, 10 * time.Minute}[round%2]) // the library forgets the dead
			f.start(0).rest(false)
			heard("after a start with the earlier time", last.Counter)
		})
	}
}

// TestFaultAPoolWhoseUplinkFlaps: the machines of a site lose their controllers and find them again,
// each at a moment of its own. They take none of each other for dead, and fall quiet afterwards.
func TestFaultAPoolWhoseUplinkFlaps(t *testing.T) {
	waittest.Long(t)
	for _, period := range []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute} {
		t.Run(period.String(), func(t *testing.T) {
			fault := faulttest.Begin(t, "a pool whose uplink flaps every "+period.String())
			simulate(t, fault.Pick(8, 24), fault.Rand(0).Uint64(), func(t *testing.T, f *fleet) {
				f.batch = func(int) bool { return true }
				f.startResting()
				f.strandAll()
				began, lasts := time.Now(), time.Duration(fault.Pick(10, 60))*time.Minute
				var site sync.WaitGroup
				for _, m := range f.machines {
					chance := fault.Rand(uint64(1 + m.n))
					site.Go(func() {
						for half := range int(2*lasts/period) + 1 {
							noticed := time.Duration(chance.Int64N(int64(min(period/2, 15*time.Second))))
							time.Sleep(time.Until(began.Add(time.Duration(half)*period/2 + noticed)))
							m.rest(half%2 == 0)
						}
					})
				}
				site.Wait()
				packets, _ := f.net.carried()
				each := float64(packets) / lasts.Seconds() / float64(len(f.machines))
				if each > packetRate/4 {
					t.Errorf("each machine has sent %.1f packets a second", each)
				}
				time.Sleep(2 * time.Minute)
				before, _ := f.net.carried()
				time.Sleep(time.Minute)
				if after, _ := f.net.carried(); after != before {
					t.Errorf("%d packets a minute once the uplink holds", after-before)
				}
				f.nobodyDiedSince(began, f.machines)
				fault.Figure("machines", len(f.machines))
				fault.Figure("packets_a_second_each", each)
			})
		})
	}
}
