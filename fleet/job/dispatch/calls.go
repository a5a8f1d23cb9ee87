package dispatch

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

const (
	maxCalls    = 64
	callTimeout = 30 * time.Second
	// A machine that cannot be reached is left alone for a second at first, and for
	// maxBackoff in the end.
	maxBackoff = time.Minute
	// refusedAgain is how long until a refused cancellation or withdrawal is repeated.
	refusedAgain = 5 * time.Minute
)

type verb int

const (
	submit verb = iota
	cancel
	withdraw
)

// call is one request to a machine. A job has at most one for each machine at a time.
type call struct {
	verb verb
	results.Key
	of   *held
	seen *results.Entry
	// polled is set where the target is a device without an agent.
	polled *jobv1.Polled
	// again asks about a run that the machine has.
	again bool
	// renews offers a self-timed job again, in case the machine has lost it.
	renews bool
	// Of a remediation.
	alert, thing string
	firing       int64

	result *jobv1.Result
	err    error
}

// callee is the machine that gets the call.
func (c *call) callee() identity.NodeID {
	if c.polled != nil {
		return job.PollerOf(c.polled)
	}
	return c.Node
}

type pair struct {
	job  job.ID
	node identity.NodeID
}

// line is the calls to one machine, which gets them one by one and in order.
type line struct {
	queue []*call
	// Set while it cannot be reached.
	failing, retry time.Time
}

// calls are those that wait or are under way.
type calls struct {
	lines   map[identity.NodeID]*line
	pending map[pair]bool
	// ready are the machines whose first call is not under way yet.
	ready   []identity.NodeID
	active  int
	answers chan *call
}

func newCalls() calls {
	return calls{lines: map[identity.NodeID]*line{}, pending: map[pair]bool{}, answers: make(chan *call, maxCalls)}
}

// reachable tells whether to call a machine now. If not, it keeps the job open.
func (l *leader) reachable(m *machine, mem *memory, now time.Time) bool {
	ln := l.lines[m.ID]
	if m.online && (ln == nil || !now.Before(ln.retry) || m.since.After(ln.failing)) {
		return true
	}
	if mem.keep = true; m.online {
		mem.await(ln.retry)
	}
	return false
}

func (l *leader) enqueue(c *call, mem *memory) {
	mem.keep = true
	if l.pending[pair{c.Job, c.Node}] {
		return
	}
	l.pending[pair{c.Job, c.Node}] = true
	if c.verb == submit {
		c.polled = c.of.polled[c.Node]
	}
	if l.lines[c.Node] == nil {
		l.lines[c.Node] = &line{}
	}
	ln := l.lines[c.Node]
	if ln.queue = append(ln.queue, c); len(ln.queue) == 1 {
		l.ready = append(l.ready, c.Node)
	}
}

// dial starts calls while there is room.
func (l *leader) dial(ctx context.Context, wait *sync.WaitGroup) {
	for l.active < maxCalls && len(l.ready) > 0 {
		c := l.lines[l.ready[0]].queue[0]
		l.ready = l.ready[1:]
		if l.outdated(c) {
			l.finish(c.Node, 1)
			continue
		}
		l.active++
		wait.Go(func() {
			c.result, c.err = l.call(ctx, c)
			l.answers <- c // has room for all
		})
	}
}

// outdated tells whether a job has been cancelled, replaced or stopped while its call waited.
func (l *leader) outdated(c *call) bool {
	mem := l.open[c.Job]
	return l.book.byID[c.Job] != c.of || c.verb == submit && !c.again && mem != nil && mem.stopped
}

func (d *Dispatcher) call(ctx context.Context, c *call) (*jobv1.Result, error) {
	ctx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	switch c.verb {
	case cancel:
		return nil, d.cfg.Machines.Cancel(ctx, c.callee(), c.of.cancellation)
	case withdraw:
		return nil, d.cfg.Machines.Withdraw(ctx, c.callee(), c.Job.On(c.polled))
	case submit:
	}
	a, err := d.assign(c.of, c.Node)
	if err != nil {
		return nil, err
	}
	r, err := d.cfg.Machines.Submit(ctx, c.callee(), &jobv1.SubmitRequest{Assignment: a, Run: c.Run, Alert: c.alert, Thing: c.thing})
	if err == nil && (r.GetState() < jobv1.State_STATE_SCHEDULED || r.GetState() > jobv1.State_STATE_SKIPPED) {
		err = errors.New("the answer has no state")
	}
	return r, err
}

// finish takes the first calls off a machine's line.
func (l *leader) finish(node identity.NodeID, calls int) {
	ln := l.lines[node]
	for _, c := range ln.queue[:calls] {
		delete(l.pending, pair{c.Job, node})
		l.dirty[c.Job] = true
	}
	if ln.queue = ln.queue[calls:]; len(ln.queue) > 0 {
		l.ready = append(l.ready, node)
	} else if ln.failing.IsZero() {
		delete(l.lines, node)
	}
}

func (l *leader) answered(c *call, now time.Time) {
	l.active--
	ln, mem := l.lines[c.Node], l.open[c.Job]
	if mem == nil || mem.of != c.of {
		mem = &memory{}
	}
	if c.again {
		set(&mem.asked, c.seen, true)
	}
	var refused *RefusedError
	if c.err != nil && !errors.As(c.err, &refused) && !errors.Is(c.err, ErrOlder) {
		if _, already := mem.doubt[c.Key]; c.verb == submit && c.of.Staged() && !c.again && !already && !errors.Is(c.err, ErrUnreached) {
			set(&mem.doubt, c.Key, now)
		}
		if ln.failing.IsZero() || l.world.machine(c.callee()).since.After(ln.failing) {
			ln.failing = later(now, l.world.machine(c.callee()).since)
		}
		ln.retry = now.Add(min(max(now.Sub(ln.failing), time.Second), maxBackoff))
		l.finish(c.Node, len(ln.queue))
		return
	}
	ln.failing, ln.retry = time.Time{}, time.Time{}
	l.finish(c.Node, 1)
	if c.renews {
		set(&mem.renewed, c.Node, later(now, l.world.machine(c.Node).since))
	}
	switch {
	case c.renews && (c.err != nil || c.result.GetState() == c.seen.State): // the entry keeps the time of the hand-over
	case c.verb == submit:
		l.submitted(c, refused, mem)
	case refused != nil:
		set(&mem.told, c.Node, now.Add(refusedAgain))
	case c.verb == withdraw:
		l.note(c.Key, c.seen, jobv1.Finding_FINDING_WITHDRAWN, &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: "the job was withdrawn from it"})
	default:
		if set(&mem.told, c.Node, now.AddDate(1, 0, 0)); c.seen != nil {
			l.note(c.Key, c.seen, jobv1.Finding_FINDING_UNSPECIFIED, &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: "the job was cancelled"})
		}
	}
}

func (l *leader) submitted(c *call, refused *RefusedError, mem *memory) {
	r, finding := c.result, jobv1.Finding_FINDING_UNSPECIFIED
	switch {
	case c.again && (c.err != nil || r.GetState() == jobv1.State_STATE_RUNNING && c.seen.State == r.GetState() && c.seen.Attempt == r.GetAttempt()):
		return // it stays overdue
	case refused != nil:
		r, finding = &jobv1.Result{State: jobv1.State_STATE_DENIED, Reason: refused.Reason, Hint: refused.Hint}, jobv1.Finding_FINDING_REFUSED
	case c.err != nil:
		r, finding = &jobv1.Result{State: jobv1.State_STATE_FAILED, Reason: ErrOlder.Error(), Hint: "upgrade warren on that machine"}, jobv1.Finding_FINDING_OLDER
	case c.of.Schedule.Extended() && strings.Contains(r.GetReason(), "is not a schedule"): // in the words of those versions
		r.Reason = OlderSchedule
	}
	if c.err != nil || r.GetState() > jobv1.State_STATE_FAILED {
		set(&mem.tries, c.Node, mem.tries[c.Node]+1)
	} else {
		delete(mem.tries, c.Node)
	}
	if r.Alert = c.alert; c.alert != "" {
		set(&mem.remedied, c.alert, c.firing)
	}
	delete(mem.doubt, c.Key)
	delete(mem.asked, c.seen)
	l.note(c.Key, c.seen, finding, r)
}

func (l *leader) note(k results.Key, seen *results.Entry, finding jobv1.Finding, r *jobv1.Result) {
	l.notes = append(l.notes, results.Note{Key: k, Seen: seen, Finding: finding, Result: r})
}
