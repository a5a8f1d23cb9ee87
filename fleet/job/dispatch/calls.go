package dispatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// This file has the requests by which the leading controller hands jobs to machines and takes them
// back. It records the responses as notes: states of runs that it writes to the results store
// itself, each with a finding if the state is its own conclusion. A device without an agent is
// reached through its poller, the machine that acts for it. Calls for a device set (many sensors or
// virtual machines of one poller) are sent in batches.

const (
	// maxCalls is how many requests the leader has in flight to machines at a time.
	maxCalls    = 64
	callTimeout = 30 * time.Second
	// The back-off for an unreachable machine grows from one second to maxBackoff.
	maxBackoff = time.Minute
	// refusalRetry is the delay before a refused cancellation or withdrawal is repeated.
	refusalRetry = 5 * time.Minute
)

type callKind int

const (
	submit   callKind = iota // hand over a run
	cancel                   // pass on a user's signed cancellation
	withdraw                 // take back a job that no longer applies to the machine
)

// call is one request from the leader to a machine. A job has at most one call for each machine at
// a time.
type call struct {
	kind callKind
	results.Key
	stored *storedJob
	// priorResult is the stored result on which the call is based, or nil.
	priorResult *results.Entry
	// polled is set if the target is a device without an agent.
	polled *jobv1.Polled
	// queueKey names the queue in which the call waits; see queueKeyOf.
	queueKey identity.NodeID
	// isStatusQuery submits a run that the machine already has, to learn its state.
	isStatusQuery bool
	// isRenewal offers a job that the machine runs by its own clock again, in case it has lost it.
	isRenewal bool
	// isForLostJob marks the withdrawal of a job that the controllers have lost.
	isForLostJob bool
	// These are set for a job that an alert triggers.
	alert        string // the alert's ID
	alertSubject string // such as a service or a mount point
	firingSince  int64  // in Unix milliseconds

	// These are set when the call has returned.
	result *jobv1.Result
	err    error
}

// destination returns the machine that receives the call.
func (c *call) destination() identity.NodeID {
	if c.polled != nil {
		return job.PollerOf(c.polled)
	}
	return c.Node
}

type jobOnNode struct {
	job  job.ID
	node identity.NodeID
}

// callQueue holds the calls to one machine, which are sent in order, one request at a time.
type callQueue struct {
	calls []*call
	// These are set while the machine is unreachable.
	failingSince, retryAt time.Time
}

// calls holds all of the leader's calls that are queued or in flight.
type calls struct {
	queues  map[identity.NodeID]*callQueue
	pending map[jobOnNode]bool
	// unanswered has each target's last submission, if that may have arrived but got no response.
	unanswered map[job.ID]map[identity.NodeID]*call
	// ready lists the queues whose first call has not been sent yet.
	ready     []identity.NodeID
	active    int
	responses chan []*call
}

func newCalls() calls {
	return calls{queues: map[identity.NodeID]*callQueue{}, pending: map[jobOnNode]bool{}, responses: make(chan []*call, maxCalls)}
}

// queueKeyOf returns the key of a target's queue. Devices of device sets use their poller's queue.
func queueKeyOf(node identity.NodeID, polled *jobv1.Polled) identity.NodeID {
	if job.InDeviceSet(polled) {
		return job.PollerOf(polled)
	}
	return node
}

// canCallNow reports whether a machine is online and not in back-off. If it is not callable, the
// job is kept open so that the leader tries again.
func (l *leader) canCallNow(m *machine, mem *jobMemory, now time.Time) bool {
	q := l.queues[queueKeyOf(m.ID, m.polled)]
	// A back-off no longer counts if the machine has come online again since its calls began to
	// fail.
	isBackingOff := q != nil && now.Before(q.retryAt) && !m.stateSince.After(q.failingSince)
	if m.online && !isBackingOff {
		return true
	}

	mem.keepOpen = true
	if m.online {
		mem.wakeBy(q.retryAt)
	}
	return false
}

// enqueueCall queues c, unless the job already has a call for that target.
func (l *leader) enqueueCall(c *call, mem *jobMemory) {
	mem.keepOpen = true
	if l.pending[jobOnNode{c.Job, c.Node}] {
		return
	}

	l.pending[jobOnNode{c.Job, c.Node}] = true
	c.queueKey = queueKeyOf(c.Node, c.polled)
	// Until its outcome is known, do not offer the device's run to another poller.
	if c.kind == submit && c.stored.GetScope().GetAgentless() {
		setInMap(&mem.offered, c.polled.GetDevice(), c.polled)
	}

	if l.queues[c.queueKey] == nil {
		l.queues[c.queueKey] = &callQueue{}
	}
	q := l.queues[c.queueKey]
	q.calls = append(q.calls, c)
	if len(q.calls) == 1 {
		l.ready = append(l.ready, c.queueKey)
	}
}

// nextBatch returns the calls at the head of the queue that can be sent as one request.
func (q *callQueue) nextBatch() []*call {
	first := q.calls[0]
	n := 1
	fitsBatch := func(c *call) bool {
		// Only a device of a device set waits in a queue that is not its own.
		isInDeviceSet := c.queueKey != c.Node
		isSameJob := c.Job == first.Job && c.stored == first.stored
		isSameKind := c.kind == first.kind && c.isStatusQuery == first.isStatusQuery
		return isInDeviceSet && isSameJob && isSameKind
	}

	for fitsBatch(first) && n < min(len(q.calls), job.MaxRuns) && fitsBatch(q.calls[n]) {
		n++
	}
	return q.calls[:n:n]
}

// startCalls sends the next batch of each ready queue, until maxCalls are in flight.
func (l *leader) startCalls(ctx context.Context, wait *sync.WaitGroup) {
	for l.active < maxCalls && len(l.ready) > 0 {
		batch := l.queues[l.ready[0]].nextBatch()
		l.ready = l.ready[1:]
		if l.isOutdated(batch[0]) {
			l.dequeueCalls(batch[0].queueKey, len(batch))
			continue
		}

		l.active++
		wait.Go(func() {
			states, err := l.sendUnlessEnded(ctx, batch)
			for i, c := range batch {
				c.err = err
				if i < len(states) {
					c.result = states[i]
				}
			}
			l.responses <- batch // never blocks, since the buffer holds maxCalls
		})
	}
}

// isOutdated reports whether a job was cancelled, replaced or stopped while its call was queued.
func (l *leader) isOutdated(c *call) bool {
	mem := l.open[c.Job]
	startsRun := c.kind == submit && !c.isStatusQuery
	isStopped := mem != nil && mem.stopped
	return l.jobSet.byID[c.Job] != c.stored || (startsRun && isStopped)
}

// sendBatch sends a batch as one request. For submissions, it returns the state of each run.
func (d *Dispatcher) sendBatch(ctx context.Context, batch []*call) (states []*jobv1.Result, err error) {
	ctx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()

	first := batch[0]
	switch first.kind {
	case cancel:
		return nil, d.cfg.Machines.Cancel(ctx, first.destination(), first.stored.cancellation)
	case withdraw:
		var ids []job.ID
		for _, c := range batch {
			ids = append(ids, c.Job.On(c.polled))
		}
		return nil, d.cfg.Machines.Withdraw(ctx, first.destination(), ids...)
	case submit: // handled below
	}

	var requests []*jobv1.SubmitRequest
	for _, c := range batch {
		a, err := d.assignmentFor(c)
		if err != nil {
			return nil, err
		}
		requests = append(requests, &jobv1.SubmitRequest{Assignment: a, Run: c.Run, Alert: c.alert, Thing: c.alertSubject})
	}

	if job.InDeviceSet(first.polled) {
		states, err = d.cfg.Machines.SubmitMany(ctx, first.destination(), job.Bundle(requests))
	} else {
		states = make([]*jobv1.Result, 1)
		states[0], err = d.cfg.Machines.Submit(ctx, first.destination(), requests[0])
	}

	// A machine that has been handed a run must report a state from scheduled to skipped.
	stateless := func(r *jobv1.Result) bool {
		return r.GetState() < jobv1.State_STATE_SCHEDULED || r.GetState() > jobv1.State_STATE_SKIPPED
	}
	if err == nil && (len(states) != len(batch) || slices.ContainsFunc(states, stateless)) {
		err = errors.New("the answer has no state")
	}
	return states, err
}

// dequeueCalls removes the first count calls from a queue, and marks their jobs dirty.
func (l *leader) dequeueCalls(queueKey identity.NodeID, count int) {
	q := l.queues[queueKey]
	for _, c := range q.calls[:count] {
		delete(l.pending, jobOnNode{c.Job, c.Node})
		l.dirty[c.Job] = true
		// Let another poller have the device again, unless this one may have accepted the run.
		if mem := l.open[c.Job]; mem != nil && mem.unconfirmedSince[c.Key].IsZero() {
			delete(mem.offered, c.polled.GetDevice())
		}
	}

	q.calls = q.calls[count:]
	if len(q.calls) > 0 {
		l.ready = append(l.ready, queueKey)
	} else if q.failingSince.IsZero() {
		delete(l.queues, queueKey)
	}
}

// finishBatch handles the outcome of a batch, whose calls all have the same error. If the machine
// did not respond, it drops the whole queue and backs off.
func (l *leader) finishBatch(batch []*call, now time.Time) {
	l.active--
	first := batch[0]
	q := l.queues[first.queueKey]
	mem := l.open[first.Job]
	// If the job has been closed or has changed during the call, use a memory that is thrown away.
	if mem == nil || mem.stored != first.stored {
		mem = &jobMemory{}
	}

	// A refusal counts as a response.
	var refused *RefusedError
	noResponse := first.err != nil && !errors.As(first.err, &refused)
	for _, c := range batch {
		if c.isStatusQuery {
			setInMap(&mem.queried, c.priorResult, true)
		}
		startsRun := c.kind == submit && !c.isStatusQuery
		mayHaveStarted := startsRun && !errors.Is(c.err, ErrUnreached)
		// Remember a submission that may have arrived, in case the job is cancelled; see
		// noteUnanswered.
		if noResponse && mayHaveStarted && !c.isRenewal {
			ofJob := l.unanswered[c.Job]
			setInMap(&ofJob, c.Node, c)
			setInMap(&l.unanswered, c.Job, ofJob)
		}
		switch _, isAlreadyUnconfirmed := mem.unconfirmedSince[c.Key]; {
		case !noResponse:
			l.applyResponse(c, refused, mem, now)
		case mayHaveStarted && c.stored.unconfirmedCountsAsRunning() && !isAlreadyUnconfirmed:
			setInMap(&mem.unconfirmedSince, c.Key, now)
		}
	}

	// An aborted call is no fault of the machine, and the cancellation must not wait for a back-off.
	if !noResponse || errors.Is(first.err, errAborted) {
		q.failingSince = time.Time{}
		q.retryAt = time.Time{}
		l.dequeueCalls(first.queueKey, len(batch))
		return
	}

	// Wait for as long as the machine has been failing since it last came online.
	if since := l.mesh.machineByID(first.destination()).stateSince; q.failingSince.IsZero() || since.After(q.failingSince) {
		q.failingSince = laterOf(now, since)
	}
	q.retryAt = now.Add(min(max(now.Sub(q.failingSince), time.Second), maxBackoff))
	l.dequeueCalls(first.queueKey, len(q.calls))
}

// applyResponse acts on a machine's response to one call.
func (l *leader) applyResponse(c *call, refused *RefusedError, mem *jobMemory, now time.Time) {
	if c.isRenewal {
		setInMap(&mem.renewed, c.Node, laterOf(now, l.mesh.machineByID(c.Node).stateSince))
	}

	wasAsleep := c.priorResult != nil && c.priorResult.Asleep // the command was waiting for its device
	switch {
	case c.isRenewal && (c.err != nil || c.result.GetState() == c.priorResult.State):
		return // without a note, the stored result keeps the time of the first submission
	case c.kind == submit:
		l.recordSubmission(c, refused, mem)
	case refused != nil:
		setInMap(&mem.noResendUntil, c.Node, now.Add(refusalRetry))
	case c.isForLostJob:
		l.noteLost(c)
	case c.kind == withdraw && c.stored != nil && wasAsleep: // the poller reports whether the withdrawal came in time
		setInMap(&mem.noResendUntil, c.Node, now.Add(refusalRetry))
	case c.kind == withdraw:
		l.addNote(c.Key, c.priorResult, jobv1.Finding_FINDING_WITHDRAWN, &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: "the job was withdrawn from it", Polled: c.polled})
	default: // a confirmed cancellation, which need not be sent again
		// A year stands for never; see hasConfirmedCancellation.
		setInMap(&mem.noResendUntil, c.Node, now.AddDate(1, 0, 0))
		if c.priorResult != nil {
			l.addNote(c.Key, c.priorResult, jobv1.Finding_FINDING_UNSPECIFIED, &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: reasonCancelled})
		}
	}
}

// recordSubmission stores the machine's response to a submission as a note.
func (l *leader) recordSubmission(c *call, refused *RefusedError, mem *jobMemory) {
	result := c.result
	finding := jobv1.Finding_FINDING_UNSPECIFIED
	isStillRunning := func() bool {
		return result.GetState() == jobv1.State_STATE_RUNNING && c.priorResult.State == result.GetState() && c.priorResult.Attempt == result.GetAttempt()
	}

	switch {
	case c.isStatusQuery && (c.err != nil || isStillRunning()):
		return // the run stays overdue
	case refused != nil:
		result = &jobv1.Result{State: jobv1.State_STATE_DENIED, Reason: refused.Reason, Hint: refused.Hint}
		finding = jobv1.Finding_FINDING_REFUSED
	}

	wasNotAccepted := c.err != nil || result.GetState() > jobv1.State_STATE_FAILED // such as denied or skipped
	if wasNotAccepted {
		setInMap(&mem.refusals, c.Node, mem.refusals[c.Node]+1)
	} else {
		delete(mem.refusals, c.Node)
	}

	result.Alert = c.alert
	result.Polled = c.polled
	if c.alert != "" {
		setInMap(&mem.remedied, c.alert, c.firingSince)
	}

	delete(l.unanswered[c.Job], c.Node)
	delete(mem.unconfirmedSince, c.Key)
	delete(mem.queried, c.priorResult)
	l.addNote(c.Key, c.priorResult, finding, result)
}

// addNote queues a state of a run, which flushNotes writes to the results store.
func (l *leader) addNote(k results.Key, priorResult *results.Entry, finding jobv1.Finding, r *jobv1.Result) {
	l.notes = append(l.notes, results.Note{Key: k, Seen: priorResult, Finding: finding, Result: r})
}
