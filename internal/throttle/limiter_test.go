package throttle

import (
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
)

// countAllowed makes attempts with the keys that keyOf gives, and returns how many were allowed.
func countAllowed(l *Limiter[int], attempts int, keyOf func(attempt int) int) (allowed int) {
	for i := range attempts {
		if l.Allow(keyOf(i)) {
			allowed++
		}
	}
	return allowed
}

func TestEachKeyHasItsOwnAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Limiter[int]{Interval: time.Minute, Burst: 3, MaxKeys: 10}
		if got := countAllowed(l, 100, func(i int) int { return i % 2 }); got != 6 {
			t.Errorf("two keys get %d attempts", got)
		}
		if !l.Exhausted(0) || l.Exhausted(2) {
			t.Error("Exhausted disagrees with Allow")
		}

		time.Sleep(time.Minute)
		if l.Exhausted(0) || countAllowed(l, 100, func(int) int { return 0 }) != 1 {
			t.Error("an interval does not give one more attempt")
		}
	})
}

func TestAFloodOfKeysDoesNotFreeABusyOne(t *testing.T) {
	l := &Limiter[int]{Interval: time.Hour, Burst: 3, MaxKeys: 10}
	allowed := 0
	for other := range 1000 {
		l.Allow(other)
		if l.Allow(-1) {
			allowed++
		}
	}
	if allowed != 3 || l.buckets.Len() != 10 {
		t.Errorf("the busy key gets %d attempts, and %d keys are remembered", allowed, l.buckets.Len())
	}
}

func TestTheTotalBoundsManyKeysButOneCannotUseItUp(t *testing.T) {
	l := &Limiter[int]{Interval: time.Hour, Burst: 3, MaxKeys: 10, Total: rate.NewLimiter(rate.Every(time.Hour), 50)}
	if got := countAllowed(l, 1000, func(int) int { return -1 }); got != 3 {
		t.Errorf("one key gets %d attempts", got)
	}
	if got := countAllowed(l, 1000, func(i int) int { return i }); got != 47 || !l.Exhausted(-2) {
		t.Errorf("the other keys get %d attempts", got)
	}
}

func TestTheZeroValueLimitsNothing(t *testing.T) {
	l := new(Limiter[int])
	if got := countAllowed(l, 100, func(int) int { return 0 }); got != 100 || l.Exhausted(0) {
		t.Errorf("%d attempts are allowed", got)
	}
}
