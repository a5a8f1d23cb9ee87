package heartbeat

import (
	"context"
	"runtime"
	"sync"
	"time"

	"warren/internal/retry"
)

// A process that is short of CPU time wakes late. These delays add up to a debt, which each tick
// reduces by debtDecayPerTick. The process counts as overloaded from when the debt reaches
// overloadDebt until it is zero again, which takes at most 24 s once the delays stop.
const (
	debtDecayPerTick = tick / 4
	overloadDebt     = 4 * time.Second
	maxDebt          = 6 * time.Second
)

// Load detects whether this process is too busy to handle heartbeats in time. The zero value is
// ready to use.
type Load struct {
	mu         sync.Mutex
	due        time.Time // when the measuring goroutine should wake next
	debt       time.Duration
	debtSince  time.Time
	overloaded bool
}

// Watch measures until ctx ends, for a process that runs no Register.
func (l *Load) Watch(ctx context.Context) {
	for l.pauseAndMeasure(ctx, tick) {
	}
}

// pauseAndMeasure pauses for d, and records how late it woke. It returns false when ctx has ended.
func (l *Load) pauseAndMeasure(ctx context.Context, d time.Duration) bool {
	l.mu.Lock()
	l.due = time.Now().Add(d)
	l.mu.Unlock()

	ok := retry.Pause(ctx, d)
	runtime.Gosched() // a timer's goroutine runs first, so yield to measure the wait in the run queue

	l.mu.Lock()
	defer l.mu.Unlock()
	l.recordDelay(time.Since(l.due))
	l.due = time.Time{}
	return ok
}

func (l *Load) recordDelay(late time.Duration) {
	if l.debt == 0 {
		l.debtSince = time.Now().Add(-late)
	}
	l.debt = min(max(l.debt+late-debtDecayPerTick, 0), maxDebt)
	l.overloaded = l.debt >= overloadDebt || (l.overloaded && l.debt > 0)
}

// Since returns when the overload began, or zero if there is none. It reports a long stall even
// before the next tick has run.
func (l *Load) Since() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch stalled := !l.due.IsZero() && l.debt+time.Since(l.due)-debtDecayPerTick >= overloadDebt; {
	case l.overloaded, stalled && l.debt > 0:
		return l.debtSince
	case stalled:
		return l.due
	}
	return time.Time{}
}
