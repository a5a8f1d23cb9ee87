package gossip

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
)

// TestTell: the last word reaches the one it is for, at once.
func TestTell(t *testing.T) {
	simulate(t, 4, 31, func(t *testing.T, f *fleet) {
		f.startAll()
		f.until(10*time.Second, "join", func() bool { return f.pairs() == 1 })
		r := f.revocation(1)
		f.machines[0].pool.Tell(f.ids[1], r)
		f.until(100*time.Millisecond, "the word is there", func() bool { return f.machines[1].has(r) })
		f.machines[0].pool.Tell(testKey(9, 9).ID(), r) // to a stranger: no more than nothing
		long := f.endpointsOf(0, 9, true)
		f.machines[0].pool.Tell(f.ids[2], long)
		time.Sleep(time.Second)
		if f.machines[2].has(long) {
			t.Error("what fits no packet was told")
		}
	})
}

func TestTellAndWait(t *testing.T) {
	simulate(t, 3, 32, func(t *testing.T, f *fleet) {
		f.startAll()
		f.until(10*time.Second, "join", func() bool { return f.pairs() == 1 })
		tell := func(n int, s *warrenv1.Statement) time.Duration {
			began := time.Now()
			f.machines[0].pool.TellAndWait(f.ids[n], s)
			return time.Since(began)
		}
		f.machines[2].crash()
		if took := tell(2, f.revocation(2)); took != time.Second {
			t.Errorf("waited %s for a silent machine", took)
		}
		f.until(time.Minute, "it is known to be down", func() bool { m, _ := f.machines[0].sees(f.ids[2]); return !m.Online })
		if took := tell(2, f.revocation(2)); took != 0 {
			t.Errorf("waited %s for a machine that is down", took)
		}
		if took := tell(1, f.endpointsOf(0, 9, false)); took >= time.Second/2 {
			t.Errorf("waited %s for a machine that answers", took)
		}
		r := f.revocation(1) // having heard it, the machine may answer no more
		if took := tell(1, r); took == 0 || took > time.Second {
			t.Errorf("waited %s for the revoked machine", took)
		}
		f.until(100*time.Millisecond, "the word is there, if the ping overtook it", func() bool { return f.machines[1].has(r) })
	})
}
