package waittest

import (
	"context"
	"testing"
	"time"
)

// Patience is the timeout of every wait. It is far longer than anything takes, so that a wait times
// out only if the event never happens.
const Patience = 2 * time.Minute

// Context returns a context that ends after Patience, or when the test ends.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	t.Cleanup(cancel)
	return ctx
}

// Until calls condition repeatedly until it returns true. After Patience it fails the test, with
// description in the message.
func Until(t testing.TB, description string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for checkStart := time.Now(); !condition(); checkStart = time.Now() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s, and it never came about: %s", Patience, description)
		}
		// Sleep for as long as the check took, up to a second, so that a check that starts a
		// process leaves the processor to the work that it waits for.
		time.Sleep(min(5*time.Millisecond+time.Since(checkStart), time.Second))
	}
}

// Next returns the next value from c, or the zero value if c is closed. After Patience it fails the
// test, with description in the message.
func Next[T any](t testing.TB, description string, c <-chan T) T {
	t.Helper()
	timeout := time.NewTimer(Patience)
	defer timeout.Stop()
	select {
	case v := <-c:
		return v
	case <-timeout.C:
		t.Fatalf("waited %s for %s", Patience, description)
		panic("not reached")
	}
}

// FasterThan fails the test unless do reports a duration below limit in one of five attempts.
//
// Choose a limit that is far more than the operation needs on an idle machine, and that a fault
// would reach by waiting for a timer, such as the 5 s after which a lost handshake is sent again. A
// busy machine slows only some attempts, whereas a fault slows all of them.
func FasterThan(t testing.TB, limit time.Duration, do func() time.Duration) {
	t.Helper()
	for range 5 {
		took := do()
		if took < limit {
			return
		}
		t.Logf("took %s", took)
	}
	t.Errorf("took more than %s, each time", limit)
}
