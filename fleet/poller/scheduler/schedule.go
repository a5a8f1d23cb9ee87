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

	// turn holds a value during a poll. It is shared with the schedule that this one replaces.
	turn   chan struct{}
	device *device
	// hub is nil unless the source has many devices.
	hub *hub

	mu             sync.Mutex
	stopped        bool
	timer, repeats *time.Timer
	due            time.Time
	state          agentlessv1.PollState
	repeated       *agentlessv1.Poll
}

// start stops old, which may be nil, and has a source polled after wait.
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
	if c.repeats != nil {
		c.repeats.Stop()
	}
}

// does tells whether c can go on for this work.
func (c *schedule) does(task *agentlessv1.Task, profiles []*agentlessv1.Profile) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	same := func(a, b *agentlessv1.Profile) bool { return proto.Equal(a, b) }
	return !c.stopped && proto.Equal(c.task, task) && (task.GetSource().GetKind() != "snmp" || slices.EqualFunc(c.profiles, profiles, same))
}

func (c *schedule) poll(ctx context.Context) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if ctx.Err() != nil {
		return
	}
	if c.device == nil {
		c.device = c.open(c.task, c.profiles)
		if c.hub = c.hubOf(c.device); c.hub != nil {
			c.hubs.Go(func() { c.hub.run(ctx, c.again) })
		}
	}
	p := c.device.poll(ctx)
	p.Findings = nil
	c.device.sent.keepIfNews(p, c.queue.Losses())

	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // the device had no fair chance
		return
	}
	every := max(source.Every(c.task.GetSource()), time.Second)
	delay := min(maxDelay, every/5)
	if p.GetState() != c.state {
		c.state, delay = p.GetState(), 0
	}
	if c.task.GetHeld() { // else it is open only for orders, and another poller reports it
		c.queue.Add(p, delay)
		if c.hub != nil {
			c.hub.note(p)
		}
	}
	if c.hub != nil {
		c.hub.offer(ctx, p)
	}
	if every > source.RepeatEvery && c.task.GetHeld() {
		c.repeated = &agentlessv1.Poll{Device: p.GetDevice(), State: p.GetState(), Reason: p.GetReason(), Series: p.GetSeries(), Address: p.GetAddress(), Repeated: true}
		if c.repeats == nil {
			c.repeats = time.AfterFunc(source.RepeatEvery, c.repeat)
		}
		c.repeats.Reset(source.RepeatEvery)
	}
	if c.due = c.next(c.task.GetSource().GetId(), c.due, every); time.Until(c.due) < 0 {
		c.due = time.Now()
	}
	c.timer.Reset(time.Until(c.due))
}

// again has the source polled at once, or after the poll that runs.
func (c *schedule) again() {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.due = time.Now()
		c.timer.Reset(0)
	}
}

func (c *schedule) repeat() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.queue.Add(c.repeated, maxDelay)
		c.repeats.Reset(source.RepeatEvery)
	}
}

// next is when the poll after the one due at last is due. It moves towards the source's place
// by at most half an interval, since a rate needs some time between two readings. Places are
// whole seconds where the interval allows, so that one wake-up serves several polls.
func (s *Scheduler) next(id string, last time.Time, every time.Duration) time.Time {
	step := min(time.Second, every/10)
	place := step * time.Duration(int64(crc32.ChecksumIEEE([]byte(id)))%int64(every/step))
	past := (last.Sub(s.epoch) + every - place) % every
	return last.Add(every - min(past, every/2))
}
