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
	// maxDelay is how long a poll that changes no state may wait for other polls to share a report
	// with.
	maxDelay = 5 * time.Second
	// actTimeout bounds an action.
	actTimeout = 2 * time.Minute
)

// Scheduler polls sources. Its methods may be called from any goroutine.
type Scheduler struct {
	// Recall asks the controllers about device sets. It may be nil, and is set before Run.
	Recall Recall

	kinds []kind.Kind
	queue *Queue
	log   *slog.Logger
	arp   arpTable
	// epoch is the time from which offsets within an interval are counted.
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

// Apply replaces the work, which must not change afterwards. It does not block.
func (s *Scheduler) Apply(work *agentlessv1.Work) {
	s.work.Store(work)
	signal(s.workChanged)
}

// Run polls until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	schedules := map[string]*schedule{} // by the source's ID; a stopped schedule stays until its poll has ended
	for {
		select {
		case <-ctx.Done():
			for _, c := range schedules {
				c.stop()
				c.turn <- struct{}{} // waits for a poll that is running
				<-c.turn
			}
			s.runners.Wait()
			return nil
		case <-s.workChanged:
		}
		work := s.work.Load()
		wanted := map[string]bool{}
		wait := time.Duration(0)
		for _, task := range work.GetTasks() {
			id := task.GetSource().GetId()
			if _, ordered := s.sourcesWithOrders.Load(id); !task.GetHeld() && !ordered {
				continue
			}
			wanted[id] = true
			if old := schedules[id]; old == nil || !old.matches(task, work.GetProfiles()) {
				schedules[id] = s.start(ctx, old, task, work.GetProfiles(), wait)
				wait += startGap
			}
		}
		for id, c := range schedules {
			if !wanted[id] {
				c.stop()
				if len(c.turn) == 0 {
					delete(schedules, id)
				}
			}
		}
	}
}

// Test polls once, whether or not the source is held, and reports nothing.
func (s *Scheduler) Test(ctx context.Context, task *agentlessv1.Task) *agentlessv1.Poll {
	d := s.open(task, s.work.Load().GetProfiles())
	if runner := s.newSetRunner(d); runner != nil {
		return runner.test(ctx)
	}
	return d.poll(ctx)
}

// Act carries out an action on a source that is one device, and returns a sentence that says what
// was done.
func (s *Scheduler) Act(ctx context.Context, task *agentlessv1.Task, action string) (string, error) {
	d := s.open(task, nil)
	if d.openErr != nil {
		return "", connect.NewError(connect.CodeFailedPrecondition, d.safeText(d.openErr.Error()))
	}
	actor, ok := d.prober.(kind.Actor)
	if !ok || !slices.Contains(d.kind.GetActions(), action) {
		return "", connect.Errorf(connect.CodeInvalidArgument, "a %s source has no action %.20q", d.kind.GetName(), action)
	}
	ctx, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	var done string
	err := d.catchPanic(func() (err error) {
		done, err = actor.Act(ctx, action)
		return err
	})
	if err != nil {
		return "", connect.NewError(connect.CodeUnavailable, d.safeText(err.Error()))
	}
	return d.safeText(done), nil
}

// signal wakes the reader of c, which has a buffer of one. It never blocks.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
