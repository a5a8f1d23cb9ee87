package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// A cancellation can overtake the submission of a run. If the submission is still connecting, it is
// aborted, and the machine never gets the job. If it was sent and has no response, the run is "in
// doubt": the leader records that, and passes the cancellation on until the machine confirms it.

// errAborted marks the error of a submission whose job has ended during the call.
var errAborted = errors.New("the job was cancelled or replaced")

const (
	reasonCancelled = "the job was cancelled"
	reasonInDoubt   = "it may have got the job, and has not confirmed the cancellation yet"
)

// sendUnlessEnded is sendBatch, but aborts a submission as soon as its version of the job is
// cancelled or replaced. It watches the jobs itself, since the leader's loop pauses between passes.
func (d *Dispatcher) sendUnlessEnded(ctx context.Context, batch []*call) ([]*jobv1.Result, error) {
	if batch[0].kind != submit {
		return d.sendBatch(ctx, batch)
	}

	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	watcher.Go(func() {
		for ctx.Err() == nil {
			changed := d.cfg.Changed()
			if d.hasEnded(batch[0].Key) {
				abort(errAborted)
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	})

	states, err := d.sendBatch(ctx, batch)
	if err != nil && errors.Is(context.Cause(ctx), errAborted) {
		err = errors.Join(errAborted, err)
	}
	return states, err
}

// hasEnded reports whether the version of a job that a run belongs to was cancelled or replaced.
func (d *Dispatcher) hasEnded(run results.Key) bool {
	j := d.currentJobs().byID[run.Job]
	return j == nil || j.cancelled || j.GetVersion() != run.Version
}

// noteUnanswered records the cancelled runs that were submitted without a response as in doubt.
func (p jobPass) noteUnanswered() {
	unanswered := p.leader.unanswered[p.ID]
	for node, c := range unanswered {
		if c.Version <= p.cancelledUpTo {
			p.leader.addNote(c.Key, c.priorResult, jobv1.Finding_FINDING_SILENT, &jobv1.Result{
				State: jobv1.State_STATE_SCHEDULED, Reason: reasonInDoubt, Alert: c.alert, Polled: c.polled,
			})
			delete(unanswered, node)
		}
	}
}

// isInDoubt reports whether a result is one that noteUnanswered has written.
func isInDoubt(e *results.Entry) bool {
	// Other results with the finding "silent" have a final state.
	return e.Finding == jobv1.Finding_FINDING_SILENT && !job.Over(e.State)
}

// settleDoubts ends a target's runs that are in doubt, once it has confirmed the cancellation. A
// machine that never had the job reports nothing; one that had it replaces the note by its report.
func (p jobPass) settleDoubts(m *machine, runs []*results.Entry) {
	if !p.mem.hasConfirmedCancellation(queueKeyOf(m.ID, m.polled), p.now) {
		return
	}
	for _, e := range runs {
		if isInDoubt(e) && e.Version <= p.cancelledUpTo {
			p.leader.addNote(e.Key, e, jobv1.Finding_FINDING_UNSPECIFIED, &jobv1.Result{
				State: jobv1.State_STATE_CANCELLED, Reason: reasonCancelled, Alert: e.Alert, Polled: e.Polled,
			})
		}
	}
}

// hasConfirmedCancellation reports whether a machine has accepted the job's cancellation.
func (m *jobMemory) hasConfirmedCancellation(node identity.NodeID, now time.Time) bool {
	// noResendUntil also encodes the answer. A refusal sets it refusalRetry ahead, and only a
	// confirmation sets it further.
	return m.noResendUntil[node].Sub(now) > refusalRetry
}

// outranCancellation reports whether a run has succeeded after its job was cancelled.
func (p *progress) outranCancellation(e *results.Entry) bool {
	return p.cancelled && e != nil && e.State == jobv1.State_STATE_DONE && e.Time >= p.doc.Cancellation.Time.UnixMilli()
}

// cancellationReason returns the reason of a cancelled job.
func (p *progress) cancellationReason() string {
	outran := 0
	for _, t := range p.targets {
		if slices.ContainsFunc(t.runs, p.outranCancellation) {
			outran++
		}
	}

	reason := p.doc.Cancellation.Author + " cancelled it"
	if outran > 0 {
		reason += fmt.Sprintf(", but it ran to its end on %d of its machines", outran)
	}
	return reason
}
