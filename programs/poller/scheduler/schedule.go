package scheduler

import (
	"context"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

// schedule polls one source. Between polls it is only timers, since a sleeping goroutine for
// each source would double their memory.
type schedule struct {
	*Scheduler
	task     *agentlessv1.Task
	profiles []*agentlessv1.Profile
	cancel   context.CancelFunc

	// turn holds a value during a poll, so that polls never overlap. It is shared with the schedule
	// that this one replaces.
	turn   chan struct{}
	device *device
	// runner is nil unless the source has a device set.
	runner *setRunner

	mu                 sync.Mutex
	stopped            bool
	timer, repeatTimer *time.Timer
	due                time.Time             // of the next poll
	state              agentlessv1.PollState // of the last poll
	lastPoll           *agentlessv1.Poll     // what repeat reports again
}

// start stops old, which may be nil, and returns a schedule that first polls the source after wait.
func (s *Scheduler) start(ctx context.Context, old *schedule, task *agentlessv1.Task, profiles []*agentlessv1.Profile, wait time.Duration) *schedule {
	ctx, cancel := context.WithCancel(ctx)
	c := &schedule{Scheduler: s, task: task, profiles: profiles, cancel: cancel, turn: make(chan struct{}, 1), due: time.Now().Add(wait)}
	if old != nil {
		old.stop()
		c.turn = old.turn
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(wait, func() { c.poll(ctx) })
	return c
}

// stop interrupts a poll that runs, and does not wait for it. Nothing is reported afterwards.
func (c *schedule) stop() {
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	c.timer.Stop()
	if c.repeatTimer != nil {
		c.repeatTimer.Stop()
	}
}

// matches reports whether c still runs, and with the same task and profiles. Profiles matter only
// to SNMP sources.
func (c *schedule) matches(task *agentlessv1.Task, profiles []*agentlessv1.Profile) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || !proto.Equal(c.task, task) {
		return false
	}
	if task.GetSource().GetKind() != "snmp" {
		return true
	}
	return slices.EqualFunc(c.profiles, profiles, func(a, b *agentlessv1.Profile) bool { return proto.Equal(a, b) })
}

// poll polls the source once, queues the result, and sets the timer for the next poll. The first
// call opens the source.
func (c *schedule) poll(ctx context.Context) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if ctx.Err() != nil {
		return
	}
	if c.device == nil {
		c.device = c.open(c.task, c.profiles)
		if c.runner = c.newSetRunner(c.device); c.runner != nil {
			c.runners.Go(func() { c.runner.run(ctx, c.pollNow) })
		}
	}
	p := c.device.poll(ctx)
	p.Findings = nil
	c.device.lastInventory.dropIfUnchanged(p, c.queue.Losses())

	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // the poll was interrupted, so its result says nothing about the device
		return
	}
	every := max(source.Every(c.task.GetSource()), time.Second)
	delay := min(maxDelay, every/5)
	if p.GetState() != c.state {
		c.state = p.GetState()
		delay = 0
	}
	if c.task.GetHeld() { // otherwise the source is open only for orders, and another poller reports it
		c.queue.Add(p, delay)
		if c.runner != nil {
			c.runner.sourcePolled(p)
		}
	}
	if c.runner != nil {
		c.runner.acceptOrders(ctx, p)
	}
	if every > source.RepeatEvery && c.task.GetHeld() {
		c.lastPoll = &agentlessv1.Poll{Device: p.GetDevice(), State: p.GetState(), Reason: p.GetReason(), Series: p.GetSeries(), Address: p.GetAddress(), Repeated: true}
		if c.repeatTimer == nil {
			c.repeatTimer = time.AfterFunc(source.RepeatEvery, c.repeat)
		}
		c.repeatTimer.Reset(source.RepeatEvery)
	}
	c.due = c.nextPoll(c.task.GetSource().GetId(), c.due, every)
	if time.Until(c.due) < 0 {
		c.due = time.Now()
	}
	c.timer.Reset(time.Until(c.due))
}

// pollNow has the source polled at once, or right after the poll that is running.
func (c *schedule) pollNow() {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.due = time.Now()
		c.timer.Reset(0)
	}
}

// repeat reports the last poll again, for a source whose interval is longer than
// source.RepeatEvery.
func (c *schedule) repeat() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.queue.Add(c.lastPoll, maxDelay)
		c.repeatTimer.Reset(source.RepeatEvery)
	}
}

// nextPoll returns when a source is due after the poll that was due at last. Each source has an
// offset within the interval, which follows from its ID. A poll moves towards that offset by at
// most half an interval, since a rate needs some time between two readings. Offsets are whole
// seconds where the interval allows, so that one wake-up serves several polls.
func (s *Scheduler) nextPoll(id string, last time.Time, every time.Duration) time.Time {
	step := min(time.Second, every/10)
	offset := step * time.Duration(int64(crc32.ChecksumIEEE([]byte(id)))%int64(every/step))
	lateBy := (last.Sub(s.epoch) + every - offset) % every
	return last.Add(every - min(lateBy, every/2))
}
