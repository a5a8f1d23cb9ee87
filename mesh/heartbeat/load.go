package heartbeat

import (
	"context"
	"runtime"
	"sync"
	"time"

	"warren/internal/retry"
)

// A process that is short of processor time wakes late. These delays add up to a debt, which each
// tick reduces by forgiven. The process counts as overloaded from when the debt reaches tooLate
// until it is zero again, which takes at most 24 s once the delays stop.
const (
	forgiven = tick / 4
	tooLate  = 4 * time.Second
	mostDebt = 6 * time.Second
)

// Load tells whether this process is too busy to hear others in time. The zero value is ready to use.
type Load struct {
	mu    sync.Mutex
	due   time.Time // when it should wake next
	debt  time.Duration
	first time.Time // when the debt began
	over  bool
}

// Watch measures until ctx ends, for a process that runs no Register.
func (l *Load) Watch(ctx context.Context) {
	for l.wait(ctx, tick) {
	}
}

// wait pauses for d, and records how late it woke. It returns false when ctx has ended.
func (l *Load) wait(ctx context.Context, d time.Duration) bool {
	l.mu.Lock()
	l.due = time.Now().Add(d)
	l.mu.Unlock()
	ok := retry.Pause(ctx, d)
	runtime.Gosched() // a timer's goroutine runs first, so yield to measure the wait in the run queue
	l.mu.Lock()
	defer l.mu.Unlock()
	l.note(time.Since(l.due))
	l.due = time.Time{}
	return ok
}

func (l *Load) note(late time.Duration) {
	if l.debt == 0 {
		l.first = time.Now().Add(-late)
	}
	l.debt = min(max(l.debt+late-forgiven, 0), mostDebt)
	l.over = l.debt >= tooLate || l.over && l.debt > 0
}

// Since is when the overload began, or zero. It reports a long stall even before the next tick has run.
func (l *Load) Since() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch stalled := !l.due.IsZero() && l.debt+time.Since(l.due)-forgiven >= tooLate; {
	case l.over, stalled && l.debt > 0:
		return l.first
	case stalled:
		return l.due
	}
	return time.Time{}
}
