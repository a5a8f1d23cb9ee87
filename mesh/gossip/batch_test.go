package gossip

import (
	"testing"
	"time"
)

// TestBatchingDesks: all but one machine batch, and still a crash is noticed by all
// within the time that TestPoolConverges allows.
func TestBatchingDesks(t *testing.T) {
	const n = 8
	simulate(t, n, 1, func(t *testing.T, f *fleet) {
		f.batch = func(machine int) bool { return machine > 0 }
		f.startAll()
		if c := f.machines[1].pool.memberlistConfig(nil); c.GossipInterval != c.ProbeInterval {
			t.Errorf("a desk wakes every %v for news, and every %v to probe", c.GossipInterval, c.ProbeInterval)
		}
		join := f.until(time.Minute, "all join", func() bool { return f.pairs() == 1 })
		time.Sleep(30 * time.Second)
		f.honest()
		f.machines[n-1].crash()
		noticed := f.until(20*time.Second, "a crash", func() bool {
			return f.all(func(m *machine) bool { return m.online() == n-2 })
		})
		t.Logf("join %v, crash %v", join, noticed)
	})
}
