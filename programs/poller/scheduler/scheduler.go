package scheduler

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

const (
	// startGap is the time between the first polls of sources that arrive together.
	startGap = 2 * time.Millisecond
	// maxReportDelay is how long a poll may wait in the queue to share a report with other polls. A
	// poll that changes a device's state does not wait.
	maxReportDelay = 5 * time.Second
	// actTimeout bounds an action.
	actTimeout = 2 * time.Minute
)

// Scheduler polls sources. Its methods may be called from any goroutine.
type Scheduler struct {
	// Recall asks the controllers about device sets. It may be nil, and must be set before Run is
	// called.
	Recall Recall

	kinds []kind.Kind
	queue *Queue
	log   *slog.Logger
	arp   arpTable
	// epoch is the time from which the offsets of polls within an interval are counted.
	epoch       time.Time
	work        atomic.Pointer[agentlessv1.Work]
	workChanged chan struct{}
	runners     sync.WaitGroup
	// readySets maps each *setRunner that takes orders to its readySet.
	readySets sync.Map
	// sourcesWithOrders holds the IDs of the sources that have to be open for orders.
	sourcesWithOrders sync.Map
}

// New makes a scheduler that reports to queue.
func New(kinds []kind.Kind, queue *Queue, log *slog.Logger) *Scheduler {
	return &Scheduler{kinds: kinds, queue: queue, log: log, arp: arpTable{path: "/proc/net/arp"}, epoch: time.Now(), workChanged: make(chan struct{}, 1)}
}

// Apply replaces the list of sources to poll. The caller must not change work afterwards. Apply
// does not block.
func (s *Scheduler) Apply(work *agentlessv1.Work) {
	s.work.Store(work)
	wakeReader(s.workChanged)
}

// Run polls the sources until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	// schedules maps a source's ID to its schedule. A stopped schedule stays in the map until its
	// poll has ended.
	schedules := map[string]*schedule{}
	for {
		select {
		case <-ctx.Done():
			for _, sched := range schedules {
				sched.stop()
				sched.pollLock <- struct{}{} // wait for a running poll
				<-sched.pollLock
			}
			s.runners.Wait()
			return nil
		case <-s.workChanged:
		}

		// Start a schedule for each source that is new or has changed.
		work := s.work.Load()
		wanted := map[string]bool{}
		wait := time.Duration(0)
		for _, task := range work.GetTasks() {
			id := task.GetSource().GetId()
			// A source is opened only if this poller holds the lease to poll it, or has orders for
			// it.
			if _, hasOrders := s.sourcesWithOrders.Load(id); !task.GetHeld() && !hasOrders {
				continue
			}
			wanted[id] = true
			if old := schedules[id]; old == nil || !old.matches(task, work.GetProfiles()) {
				schedules[id] = s.startSchedule(ctx, old, task, work.GetProfiles(), wait)
				wait += startGap
			}
		}

		// Stop the schedules of all other sources.
		for id, sched := range schedules {
			if !wanted[id] {
				sched.stop()
				if len(sched.pollLock) == 0 {
					delete(schedules, id)
				}
			}
		}
	}
}

// Test polls a source once and returns the result, without queuing it. This poller need not hold
// the source.
func (s *Scheduler) Test(ctx context.Context, task *agentlessv1.Task) *agentlessv1.Poll {
	d := s.openDevice(task, s.work.Load().GetProfiles())
	if runner := s.newSetRunner(d); runner != nil {
		return runner.testSource(ctx)
	}
	return d.pollOnce(ctx)
}

// Act carries out an action on a source that is a single device, and returns a sentence that says
// what was done.
func (s *Scheduler) Act(ctx context.Context, task *agentlessv1.Task, action string) (string, error) {
	d := s.openDevice(task, nil)
	if d.openErr != nil {
		return "", connect.NewError(connect.CodeFailedPrecondition, d.safeText(d.openErr.Error()))
	}
	actor, ok := d.prober.(kind.Actor)
	if !ok || !slices.Contains(d.kind.GetActions(), action) {
		return "", connect.Errorf(connect.CodeInvalidArgument, "a %s source has no action %.20q", d.kind.GetName(), action)
	}

	ctx, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	var outcome string
	err := d.catchPanic(func() (err error) {
		outcome, err = actor.Act(ctx, action)
		return err
	})
	if err != nil {
		return "", connect.NewError(connect.CodeUnavailable, d.safeText(err.Error()))
	}
	return d.safeText(outcome), nil
}

// wakeReader wakes the reader of c, which has a buffer of one. It never blocks.
func wakeReader(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
