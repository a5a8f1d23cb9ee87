package scheduler

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/source"
	"warren/internal/retry"
)

const (
	// startGap is the time between the first polls of sources that arrive together.
	startGap = 2 * time.Millisecond
	// maxDelay is how long a poll that has changed no state waits for others to be reported with.
	maxDelay = 5 * time.Second
	// actTimeout bounds an action.
	actTimeout = 2 * time.Minute
)

// Scheduler polls sources. Its methods may be called from any goroutine.
type Scheduler struct {
	kinds []kind.Kind
	queue *Queue
	log   *slog.Logger
	arp   arpTable
	// epoch is the time from which places in an interval are counted.
	epoch   time.Time
	work    atomic.Pointer[agentlessv1.Work]
	applied chan struct{}
}

// New makes a scheduler that reports to queue.
func New(kinds []kind.Kind, queue *Queue, log *slog.Logger) *Scheduler {
	return &Scheduler{kinds: kinds, queue: queue, log: log, arp: arpTable{path: "/proc/net/arp"}, epoch: time.Now(), applied: make(chan struct{}, 1)}
}

// Apply replaces the work, which must not change afterwards. It does not block.
func (s *Scheduler) Apply(work *agentlessv1.Work) {
	s.work.Store(work)
	signal(s.applied)
}

// schedule is the goroutine that polls one source.
type schedule struct {
	task     *agentlessv1.Task
	profiles []*agentlessv1.Profile
	stop     context.CancelFunc
	ended    chan struct{}
}

func (c *schedule) does(task *agentlessv1.Task, profiles []*agentlessv1.Profile) bool {
	same := func(a, b *agentlessv1.Profile) bool { return proto.Equal(a, b) }
	return proto.Equal(c.task, task) && (task.GetSource().GetKind() != "snmp" || slices.EqualFunc(c.profiles, profiles, same))
}

// Run polls until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	schedules := map[string]*schedule{} // by the source's ID; a stopped one stays until it has ended
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.applied:
		}
		work, held, wait := s.work.Load(), map[string]bool{}, time.Duration(0)
		for _, task := range work.GetTasks() {
			id := task.GetSource().GetId()
			if !task.GetHeld() {
				continue
			}
			held[id] = true
			if old := schedules[id]; old == nil || !old.does(task, work.GetProfiles()) {
				schedules[id] = s.start(ctx, &running, old, task, work.GetProfiles(), wait)
				wait += startGap
			}
		}
		for id, c := range schedules {
			if held[id] {
				continue
			}
			c.stop()
			c.task = nil
			select {
			case <-c.ended:
				delete(schedules, id)
			default:
			}
		}
	}
}

// start begins a schedule after wait, and after the one that it replaces has ended.
func (s *Scheduler) start(ctx context.Context, running *sync.WaitGroup, old *schedule, task *agentlessv1.Task, profiles []*agentlessv1.Profile, wait time.Duration) *schedule {
	ctx, stop := context.WithCancel(ctx)
	c := &schedule{task: task, profiles: profiles, stop: stop, ended: make(chan struct{})}
	running.Go(func() {
		defer close(c.ended)
		if old != nil {
			old.stop()
			<-old.ended
		}
		if retry.Pause(ctx, wait) {
			s.keepPolling(ctx, task, profiles)
		}
	})
	return c
}

func (s *Scheduler) keepPolling(ctx context.Context, task *agentlessv1.Task, profiles []*agentlessv1.Profile) {
	var (
		every    = max(source.Every(task.GetSource()), time.Second)
		due      = time.Now()
		timer    = time.NewTimer(0)
		polled   = make(chan *agentlessv1.Poll, 1)
		polling  sync.WaitGroup
		d        *device
		state    agentlessv1.PollState
		last     *agentlessv1.Poll // only where it is repeated
		repeatAt <-chan time.Time
	)
	defer polling.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			// A goroutine of its own gives back the stack that a poll has grown.
			polling.Go(func() {
				if d == nil {
					d = s.open(task, profiles)
				}
				p := d.poll(ctx)
				p.Findings = nil
				d.keepInventoryIfNews(p, s.queue.Losses())
				polled <- p
			})
		case p := <-polled:
			if ctx.Err() != nil { // the device had no fair chance
				return
			}
			delay := min(maxDelay, every/5)
			if p.GetState() != state {
				state, delay = p.GetState(), 0
			}
			s.queue.Add(p, delay)
			if every > source.RepeatEvery {
				last = &agentlessv1.Poll{Device: p.GetDevice(), State: p.GetState(), Reason: p.GetReason(), Series: p.GetSeries(), Address: p.GetAddress(), Repeated: true}
				repeatAt = time.After(source.RepeatEvery)
			}
			if due = s.next(task.GetSource().GetId(), due, every); time.Until(due) < 0 {
				due = time.Now()
			}
			timer.Reset(time.Until(due))
		case <-repeatAt:
			s.queue.Add(last, maxDelay)
			repeatAt = time.After(source.RepeatEvery)
		}
	}
}

// next is when the poll after the one due at last is due. It moves towards the source's place
// by at most half an interval, since a rate needs some time between two readings. Places are
// whole seconds where the interval allows, so that one wake-up serves several polls.
func (s *Scheduler) next(id string, last time.Time, every time.Duration) time.Time {
	step := min(time.Second, every/10)
	place := time.Duration(crc32.ChecksumIEEE([]byte(id))) % (every / step) * step
	past := (last.Sub(s.epoch) + every - place) % every
	return last.Add(every - min(past, every/2))
}

// Test polls once, whether or not the source is held, and reports nothing.
func (s *Scheduler) Test(ctx context.Context, task *agentlessv1.Task) *agentlessv1.Poll {
	return s.open(task, s.work.Load().GetProfiles()).poll(ctx)
}

// Act carries out an action, and says what was done.
func (s *Scheduler) Act(ctx context.Context, task *agentlessv1.Task, action string) (string, error) {
	d := s.open(task, nil)
	if d.broken != nil {
		return "", connect.NewError(connect.CodeFailedPrecondition, errors.New(d.text(d.broken.Error())))
	}
	actor, ok := d.prober.(kind.Actor)
	if !ok || !slices.Contains(d.kind.GetActions(), action) {
		return "", connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("a %s source has no action %.20q", d.kind.GetName(), action))
	}
	ctx, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	var done string
	err := d.guard(func() (err error) {
		done, err = actor.Act(ctx, action)
		return err
	})
	if err != nil {
		return "", connect.NewError(connect.CodeUnavailable, errors.New(d.text(err.Error())))
	}
	return d.text(done), nil
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
