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

// schedule polls one source at its interval. Between polls it has only timers and no goroutine,
// since a sleeping goroutine for each source would double the memory that a source takes.
type schedule struct {
	*Scheduler
	task     *agentlessv1.Task
	profiles []*agentlessv1.Profile
	cancel   context.CancelFunc

	// pollLock holds a value during a poll, so that polls never overlap. It is shared with the
	// schedule that this one replaces.
	pollLock chan struct{}
	device   *device
	// runner is nil unless the source has a device set.
	runner *setRunner

	mu                 sync.Mutex
	stopped            bool
	timer, repeatTimer *time.Timer
	nextPollAt         time.Time
	lastState          agentlessv1.PollState
	lastPoll           *agentlessv1.Poll // the poll that repeatLastPoll reports
}

// startSchedule returns a new schedule whose first poll comes after wait. It stops old, the
// source's previous schedule, which may be nil.
func (s *Scheduler) startSchedule(ctx context.Context, old *schedule, task *agentlessv1.Task, profiles []*agentlessv1.Profile, wait time.Duration) *schedule {
	ctx, cancel := context.WithCancel(ctx)
	sched := &schedule{Scheduler: s, task: task, profiles: profiles, cancel: cancel, pollLock: make(chan struct{}, 1), nextPollAt: time.Now().Add(wait)}
	if old != nil {
		old.stop()
		sched.pollLock = old.pollLock
	}

	sched.mu.Lock()
	defer sched.mu.Unlock()
	sched.timer = time.AfterFunc(wait, func() { sched.pollAndReschedule(ctx) })
	return sched
}

// stop ends the schedule. It interrupts a running poll, but does not wait for that poll. Nothing is
// reported afterwards.
func (s *schedule) stop() {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.timer.Stop()
	if s.repeatTimer != nil {
		s.repeatTimer.Stop()
	}
}

// matches reports whether the schedule is still running with the given task and profiles. Profiles
// matter only to SNMP sources.
func (s *schedule) matches(task *agentlessv1.Task, profiles []*agentlessv1.Profile) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.stopped || !proto.Equal(s.task, task) {
		return false
	}
	if task.GetSource().GetKind() != "snmp" {
		return true
	}
	return slices.EqualFunc(s.profiles, profiles, func(a, b *agentlessv1.Profile) bool { return proto.Equal(a, b) })
}

// pollAndReschedule polls the source once, queues the result, and sets the timer for the next poll.
// The first call opens the source.
func (s *schedule) pollAndReschedule(ctx context.Context) {
	s.pollLock <- struct{}{}
	defer func() { <-s.pollLock }()
	if ctx.Err() != nil {
		return
	}

	if s.device == nil {
		s.device = s.openDevice(s.task, s.profiles)
		if s.runner = s.newSetRunner(s.device); s.runner != nil {
			s.runners.Go(func() { s.runner.run(ctx, s.pollNow) })
		}
	}

	p := s.device.pollOnce(ctx)
	// Only the test of a source shows findings.
	p.Findings = nil
	s.device.lastInventory.dropIfUnchanged(p, s.queue.Losses())

	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil { // the poll was interrupted, so its result says nothing about the device
		return
	}

	interval := max(source.Interval(s.task.GetSource()), time.Second)
	delay := min(maxReportDelay, interval/5)
	if p.GetState() != s.lastState {
		s.lastState = p.GetState()
		delay = 0
	}

	if s.task.GetHeld() { // A source that is not held is open only for orders, and another poller reports it.
		s.queue.Add(p, delay)
		if s.runner != nil {
			s.runner.recordSourcePoll(p)
		}
	}
	if s.runner != nil {
		s.runner.acceptOrders(ctx, p)
	}

	// With a long interval, repeat the result between polls, so that its series do not end.
	if interval > source.RepeatInterval && s.task.GetHeld() {
		s.lastPoll = &agentlessv1.Poll{Device: p.GetDevice(), State: p.GetState(), Reason: p.GetReason(), Series: p.GetSeries(), Address: p.GetAddress(), Repeated: true}
		if s.repeatTimer == nil {
			s.repeatTimer = time.AfterFunc(source.RepeatInterval, s.repeatLastPoll)
		}
		s.repeatTimer.Reset(source.RepeatInterval)
	}

	s.nextPollAt = s.nextPollTime(s.task.GetSource().GetId(), s.nextPollAt, interval)
	if time.Until(s.nextPollAt) < 0 {
		s.nextPollAt = time.Now()
	}
	s.timer.Reset(time.Until(s.nextPollAt))
}

// pollNow schedules a poll of the source at once, or right after the poll that is running.
func (s *schedule) pollNow() {
	s.pollLock <- struct{}{}
	defer func() { <-s.pollLock }()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.nextPollAt = time.Now()
		s.timer.Reset(0)
	}
}

// repeatLastPoll reports the last poll again, for a source whose interval is longer than
// source.RepeatInterval.
func (s *schedule) repeatLastPoll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.queue.Add(s.lastPoll, maxReportDelay)
		s.repeatTimer.Reset(source.RepeatInterval)
	}
}

// nextPollTime returns when a source's next poll is due, given that the previous poll was due at
// lastDue.
//
// Each source has an offset within the interval, which is derived from its ID. A poll is brought
// forward towards that offset by at most half an interval, since a rate needs some time between two
// readings. Offsets are whole seconds where the interval allows, so that one wake-up serves several
// polls.
func (s *Scheduler) nextPollTime(sourceID string, lastDue time.Time, interval time.Duration) time.Time {
	step := min(time.Second, interval/10)
	offset := step * time.Duration(int64(crc32.ChecksumIEEE([]byte(sourceID)))%int64(interval/step))
	lateBy := (lastDue.Sub(s.epoch) + interval - offset) % interval
	return lastDue.Add(interval - min(lateBy, interval/2))
}
