package dispatch

import (
	"context"
	"errors"
	"slices"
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
	// line is the key of the queue that it waits in; see lineOf.
	line identity.NodeID
	// again asks about a run that the machine has.
	again bool
	// renews offers a self-timed job again, in case the machine has lost it.
	renews bool
	// lost withdraws a job that the controllers have lost.
	lost bool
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
	answers chan []*call
}

func newCalls() calls {
	return calls{lines: map[identity.NodeID]*line{}, pending: map[pair]bool{}, answers: make(chan []*call, maxCalls)}
}

// lineOf is the line of a target. The devices of device sets share their poller's.
func lineOf(node identity.NodeID, polled *jobv1.Polled) identity.NodeID {
	if job.InDeviceSet(polled) {
		return job.PollerOf(polled)
	}
	return node
}

// reachable tells whether to call a machine now. If not, it keeps the job open.
func (l *leader) reachable(m *machine, mem *memory, now time.Time) bool {
	ln := l.lines[lineOf(m.ID, m.polled)]
	if m.online && (ln == nil || !now.Before(ln.retry) || m.since.After(ln.failing)) {
		return true
	}
	mem.keep = true
	if m.online {
		mem.await(ln.retry)
	}
	return false
}

func (l *leader) enqueue(c *call, mem *memory) {
	mem.keep = true
	if l.pending[pair{c.Job, c.Node}] {
		return
	}
	l.pending[pair{c.Job, c.Node}], c.line = true, lineOf(c.Node, c.polled)
	if c.verb == submit && c.of.GetScope().GetAgentless() {
		set(&mem.offered, c.polled.GetDevice(), c.polled)
	}
	if l.lines[c.line] == nil {
		l.lines[c.line] = &line{}
	}
	ln := l.lines[c.line]
	if ln.queue = append(ln.queue, c); len(ln.queue) == 1 {
		l.ready = append(l.ready, c.line)
	}
}

// next are the calls at the head of the line that travel as one request.
func (ln *line) next() []*call {
	first := ln.queue[0]
	n := 1
	alike := func(c *call) bool {
		return c.line != c.Node && c.verb == first.verb && c.Job == first.Job && c.of == first.of && c.again == first.again
	}
	for alike(first) && n < min(len(ln.queue), job.MaxRuns) && alike(ln.queue[n]) {
		n++
	}
	return ln.queue[:n:n]
}

// dial starts calls while there is room.
func (l *leader) dial(ctx context.Context, wait *sync.WaitGroup) {
	for l.active < maxCalls && len(l.ready) > 0 {
		batch := l.lines[l.ready[0]].next()
		l.ready = l.ready[1:]
		if l.outdated(batch[0]) {
			l.finish(batch[0].line, len(batch))
			continue
		}
		l.active++
		wait.Go(func() {
			states, err := l.call(ctx, batch)
			for i, c := range batch {
				c.err = err
				if i < len(states) {
					c.result = states[i]
				}
			}
			l.answers <- batch // has room for all
		})
	}
}

// outdated tells whether a job has been cancelled, replaced or stopped while its call waited.
func (l *leader) outdated(c *call) bool {
	mem := l.open[c.Job]
	return l.book.byID[c.Job] != c.of || c.verb == submit && !c.again && mem != nil && mem.stopped
}

// call makes one request of a batch, and gives the state of each run that it has submitted.
func (d *Dispatcher) call(ctx context.Context, batch []*call) (states []*jobv1.Result, err error) {
	ctx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	first := batch[0]
	switch first.verb {
	case cancel:
		return nil, d.cfg.Machines.Cancel(ctx, first.callee(), first.of.cancellation)
	case withdraw:
		var ids []job.ID
		for _, c := range batch {
			ids = append(ids, c.Job.On(c.polled))
		}
		return nil, d.cfg.Machines.Withdraw(ctx, first.callee(), ids...)
	case submit:
	}
	var requests []*jobv1.SubmitRequest
	for _, c := range batch {
		a, err := d.assign(c)
		if err != nil {
			return nil, err
		}
		requests = append(requests, &jobv1.SubmitRequest{Assignment: a, Run: c.Run, Alert: c.alert, Thing: c.thing})
	}
	if job.InDeviceSet(first.polled) {
		states, err = d.cfg.Machines.SubmitMany(ctx, first.callee(), job.Bundle(requests))
	} else {
		states = make([]*jobv1.Result, 1)
		states[0], err = d.cfg.Machines.Submit(ctx, first.callee(), requests[0])
	}
	stateless := func(r *jobv1.Result) bool {
		return r.GetState() < jobv1.State_STATE_SCHEDULED || r.GetState() > jobv1.State_STATE_SKIPPED
	}
	if err == nil && (len(states) != len(batch) || slices.ContainsFunc(states, stateless)) {
		err = errors.New("the answer has no state")
	}
	return states, err
}

// finish takes the first calls off a line.
func (l *leader) finish(node identity.NodeID, calls int) {
	ln := l.lines[node]
	for _, c := range ln.queue[:calls] {
		delete(l.pending, pair{c.Job, c.Node})
		l.dirty[c.Job] = true
		if mem := l.open[c.Job]; mem != nil && mem.doubt[c.Key].IsZero() {
			delete(mem.offered, c.polled.GetDevice())
		}
	}
	if ln.queue = ln.queue[calls:]; len(ln.queue) > 0 {
		l.ready = append(l.ready, node)
	} else if ln.failing.IsZero() {
		delete(l.lines, node)
	}
}

// answered takes the answer to a batch, whose calls all have the same error.
func (l *leader) answered(batch []*call, now time.Time) {
	l.active--
	first := batch[0]
	ln := l.lines[first.line]
	mem := l.open[first.Job]
	if mem == nil || mem.of != first.of {
		mem = &memory{}
	}
	var refused *RefusedError
	lost := first.err != nil && !errors.As(first.err, &refused) && !errors.Is(first.err, ErrOlder)
	for _, c := range batch {
		if c.again {
			set(&mem.asked, c.seen, true)
		}
		switch _, already := mem.doubt[c.Key]; {
		case !lost:
			l.take(c, refused, mem, now)
		case c.verb == submit && c.of.awaitsAnswers() && !c.again && !already && !errors.Is(c.err, ErrUnreached):
			set(&mem.doubt, c.Key, now)
		}
	}
	if !lost {
		ln.failing = time.Time{}
		ln.retry = time.Time{}
		l.finish(first.line, len(batch))
		return
	}
	if since := l.world.machine(first.callee()).since; ln.failing.IsZero() || since.After(ln.failing) {
		ln.failing = later(now, since)
	}
	ln.retry = now.Add(min(max(now.Sub(ln.failing), time.Second), maxBackoff))
	l.finish(first.line, len(ln.queue))
}

// take acts on a machine's answer to one call.
func (l *leader) take(c *call, refused *RefusedError, mem *memory, now time.Time) {
	if c.renews {
		set(&mem.renewed, c.Node, later(now, l.world.machine(c.Node).since))
	}
	switch {
	case c.renews && (c.err != nil || c.result.GetState() == c.seen.State): // the entry keeps the time of the hand-over
	case c.verb == submit:
		l.submitted(c, refused, mem)
	case refused != nil:
		set(&mem.told, c.Node, now.Add(refusedAgain))
	case c.lost:
		l.noteLost(c)
	case c.verb == withdraw && c.of != nil && c.seen != nil && c.seen.Asleep: // the poller reports whether it came in time
		set(&mem.told, c.Node, now.Add(refusedAgain))
	case c.verb == withdraw:
		l.note(c.Key, c.seen, jobv1.Finding_FINDING_WITHDRAWN, &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: "the job was withdrawn from it", Polled: c.polled})
	default:
		set(&mem.told, c.Node, now.AddDate(1, 0, 0))
		if c.seen != nil {
			l.note(c.Key, c.seen, jobv1.Finding_FINDING_UNSPECIFIED, &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: "the job was cancelled"})
		}
	}
}

func (l *leader) submitted(c *call, refused *RefusedError, mem *memory) {
	r := c.result
	finding := jobv1.Finding_FINDING_UNSPECIFIED
	switch {
	case c.again && (c.err != nil || r.GetState() == jobv1.State_STATE_RUNNING && c.seen.State == r.GetState() && c.seen.Attempt == r.GetAttempt()):
		return // it stays overdue
	case refused != nil:
		r = &jobv1.Result{State: jobv1.State_STATE_DENIED, Reason: refused.Reason, Hint: refused.Hint}
		finding = jobv1.Finding_FINDING_REFUSED
	case c.err != nil:
		r = &jobv1.Result{State: jobv1.State_STATE_FAILED, Reason: ErrOlder.Error(), Hint: "upgrade warren on that machine"}
		finding = jobv1.Finding_FINDING_OLDER
	case c.of.Schedule.Extended() && strings.Contains(r.GetReason(), "is not a schedule"): // in the words of those versions
		r.Reason = OlderSchedule
	}
	if c.err != nil || r.GetState() > jobv1.State_STATE_FAILED {
		set(&mem.tries, c.Node, mem.tries[c.Node]+1)
	} else {
		delete(mem.tries, c.Node)
	}
	r.Alert = c.alert
	r.Polled = c.polled
	if c.alert != "" {
		set(&mem.remedied, c.alert, c.firing)
	}
	delete(mem.doubt, c.Key)
	delete(mem.asked, c.seen)
	l.note(c.Key, c.seen, finding, r)
}

func (l *leader) note(k results.Key, seen *results.Entry, finding jobv1.Finding, r *jobv1.Result) {
	l.notes = append(l.notes, results.Note{Key: k, Seen: seen, Finding: finding, Result: r})
}
