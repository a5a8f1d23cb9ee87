package waittest

import (
	"context"
	"testing"
	"time"
)

// Patience bounds every wait. It is far above what anything takes, so that only
// what never comes runs into it.
const Patience = 2 * time.Minute

// Context ends with Patience, or with the test.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	t.Cleanup(cancel)
	return ctx
}

// Until repeats a check until it holds.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for asked := time.Now(); !holds(); asked = time.Now() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s, and it never came about: %s", Patience, what)
		}
		// A check that starts a process must leave the processor to what it waits for.
		time.Sleep(min(5*time.Millisecond+time.Since(asked), time.Second))
	}
}

// Next is what comes from c next; the zero value where c is closed.
func Next[T any](t testing.TB, what string, c <-chan T) T {
	t.Helper()
	late := time.NewTimer(Patience)
	defer late.Stop()
	select {
	case v := <-c:
		return v
	case <-late.C:
		t.Fatalf("waited %s for %s", Patience, what)
		panic("not reached")
	}
}

// Soon repeats what is quick, on a machine with nothing else to do, until it took
// less than limit, as do tells. That is far more than it needs, and the timer that
// a fault would wait for: a handshake that is lost is sent again after 5 s, say. A
// machine is busy now and then; a fault is there each time.
func Soon(t testing.TB, limit time.Duration, do func() time.Duration) {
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
