package power

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// run runs m until the test ends.
func run(t *testing.T, m *Monitor) {
	t.Helper()
	done := make(chan error)
	go func() { done <- m.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// fakeSystem counts requests, and reports what the test sends it.
type fakeSystem struct {
	reports    chan Status
	made, open atomic.Int32
	told       atomic.Value
}

func (f *fakeSystem) watchSleep(ctx context.Context, report func(Status)) error {
	for {
		select {
		case s := <-f.reports:
			report(s)
		case <-ctx.Done():
			return nil
		}
	}
}

func (f *fakeSystem) keepAwake(context.Context) (io.Closer, error) {
	f.made.Add(1)
	f.open.Add(1)
	return f, nil
}

func (f *fakeSystem) Close() error { f.open.Add(-1); return nil }

func runFake(t *testing.T) (*Monitor, *fakeSystem) {
	t.Helper()
	f := &fakeSystem{reports: make(chan Status)}
	m := New(Config{Changed: func(s Status) { f.told.Store(s) }, Log: slog.New(slog.DiscardHandler)})
	m.system = f
	run(t, m)
	return m, f
}

func TestHoldsShareOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := runFake(t)
		want := func(when string, made, open int32) {
			t.Helper()
			time.Sleep(2 * holdDelay)
			if f.made.Load() != made || f.open.Load() != open {
				t.Errorf("%s: %d requests made and %d open, want %d and %d", when, f.made.Load(), f.open.Load(), made, open)
			}
		}
		m.Hold("short")
		time.Sleep(holdDelay / 2)
		m.Release("short")
		want("after a short command", 0, 0)
		m.Hold("session")
		m.Hold("job")
		want("with two holds", 1, 1)
		m.Release("session")
		m.Release("never held")
		want("with one", 1, 1)
		f.reports <- Status{Suspending: true}
		f.reports <- Status{}
		want("after sleep", 2, 1)
		m.Release("job")
		want("with none", 2, 0)
	})
}

func TestAMachineThatRunsOnIsAwake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, f := runFake(t)
		f.reports <- Status{Suspending: true, Standby: true}
		time.Sleep(suspendLimit - time.Second)
		if got := f.told.Load(); got != (Status{Suspending: true, Standby: true}) {
			t.Errorf("told %+v", got)
		}
		time.Sleep(2 * time.Second)
		if got := f.told.Load(); got != (Status{Standby: true}) {
			t.Errorf("told %+v in the end", got)
		}
	})
}
