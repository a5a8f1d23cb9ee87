package heartbeat

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"warren/internal/wake"
	"warren/mesh/gossip"
)

func TestAControllerThatMissedAWakingIsToldAgain(t *testing.T) {
	run(t, func(t *testing.T, r *Register) {
		key := newKey(t)
		id := key.ID()
		var power wake.Signal
		var metadata atomic.Value
		var deaf atomic.Bool
		var calls atomic.Int32
		change := func(counter uint64, to gossip.Power) []byte {
			signed := gossip.Sign(key, meshID, counter, to)
			metadata.Store(signed)
			power.Raise()
			return signed
		}

		// Its word of waking overtakes a stream that it began to open as it went to sleep.
		r.Attend(id, change(1, 0))()
		stale, changed := change(2, gossip.Suspending), power.Watch()
		r.Hear(id, change(3, 0))
		r.Attend(id, stale)
		r.is(t, id, time.Hour, "asleep")
		go Restate(t.Context(), &power, changed, func(ctx context.Context) error {
			calls.Add(1)
			if deaf.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			signed, _ := metadata.Load().([]byte)
			r.Hear(id, signed)
			return nil
		})
		r.is(t, id, 0, "online")

		// The stream outlasts a short sleep, and the controller does not answer at its end.
		change(4, gossip.Suspending)
		r.is(t, id, 0, "asleep")
		deaf.Store(true)
		change(5, 0)
		r.is(t, id, 3*reportTimeout, "asleep")
		deaf.Store(false)
		r.is(t, id, 3*reportTimeout, "online")

		calls.Store(0)
		r.is(t, id, time.Hour, "online")
		if calls.Load() > 0 {
			t.Errorf("nothing has changed, and it called %d times", calls.Load())
		}
	})
}
