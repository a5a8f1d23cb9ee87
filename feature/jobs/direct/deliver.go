package direct

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// connectWait limits the time for connecting to a machine. answerWait limits the time until its
	// first message.
	connectWait, answerWait = 5 * time.Second, 30 * time.Second
	// After a connection is lost, a delivery waits for the machine as long as the run had lasted,
	// within these bounds. An action may reboot the machine, and work with an undo script may cut
	// it off, so these always get maxReconnectWait.
	minReconnectWait, maxReconnectWait = 15 * time.Second, 15 * time.Minute
	// The pause between two attempts to reconnect doubles from minRetryPause to maxRetryPause.
	minRetryPause, maxRetryPause = 200 * time.Millisecond, 3 * time.Second

	notStartedReason = "it was cancelled before it started there"
)

var errCancelUnconfirmed = errors.New("the machine has not confirmed the cancellation, so the job may still run there")

// delivery hands a job to one machine, and follows the run until it ends.
type delivery struct {
	job     *Job
	machine *machine
	// firstSent is the earliest time at which the machine may have received the job. lastAnswer is
	// the time of the machine's latest message. Each is zero until that has happened.
	firstSent, lastAnswer time.Time
}

// runOnMachine runs the job on one machine, and always records a final result for it.
func (j *Job) runOnMachine(nodeCtx context.Context, m *machine) {
	terms := j.Manifest.GetTerms()
	// Allow for the longest duration of every attempt, the pauses between attempts, and one wait
	// for a reconnection.
	maxDuration := time.Duration(terms.GetRetries()+1)*(j.req.Signed.Longest(job.UndoAfter(j.Work))+time.Duration(terms.GetRetrySeconds())*time.Second) + maxReconnectWait
	ctx, stop := context.WithTimeoutCause(nodeCtx, maxDuration, errors.New("the machine has sent no result, although the timeout is long over"))
	defer stop()

	// After a cancellation, give the machine cancelWait to confirm it.
	ctx, abort := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer abort(nil)
	watcher.Go(func() {
		select {
		case <-j.cancelled:
			retry.Pause(ctx, cancelWait)
			abort(errCancelUnconfirmed)
		case <-ctx.Done():
		}
	})

	d := &delivery{job: j, machine: m}
	j.setResult(nodeCtx, m, d.awaitResult(ctx))
}

// awaitResult returns the final result of the run. It reconnects until it has that result or gives
// up.
func (d *delivery) awaitResult(ctx context.Context) *jobv1.Result {
	var lostAt time.Time
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		r, err := d.attemptOnce(ctx)
		switch {
		case err == nil:
			return r
		case ctx.Err() != nil:
			return d.unknownResult(context.Cause(ctx))
		case connect.CodeOf(err) == connect.CodeUnimplemented:
			// This error counts as unavailable, but the machine has run nothing, so do not retry.
			return newResult(jobv1.State_STATE_FAILED,
				fault.New(fault.Unavailable, "it does not serve the call for this job").Try("upgrade warren on %s", d.machine.Name))
		// The job was never sent, so it is certain that nothing has run.
		case d.firstSent.IsZero():
			return unreachedResult(d.machine, err)
		// The error is not a lost connection, so a retry would not mend it.
		case !client.Interrupted(err):
			return d.refusedResult(err)
		// The connection has just been lost.
		case lostAt.IsZero() || d.lastAnswer.After(lostAt):
			lostAt = time.Now()
			pause = minRetryPause
			if !d.lastAnswer.IsZero() {
				r := proto.CloneOf(d.machine.result)
				r.Reason = "the connection was lost; reconnecting"
				d.job.setResult(ctx, d.machine, r)
			}
		// The machine still has time to come back, so try again.
		case time.Since(lostAt) < d.reconnectWait(lostAt):
		case rpc.IsRemote(err):
			return d.refusedResult(err)
		default:
			return d.unknownResult(errors.New("the connection was lost and the machine has not come back, so the job may or may not have finished"))
		}
		retry.Pause(ctx, pause/2+rand.N(pause/2))
	}
}

// reconnectWait returns how long to wait for a machine whose connection was lost at lostAt.
func (d *delivery) reconnectWait(lostAt time.Time) time.Duration {
	if d.job.Work.GetAction() != nil || d.job.Work.GetUndo() != nil {
		return maxReconnectWait
	}
	return min(max(lostAt.Sub(d.firstSent), minReconnectWait), maxReconnectWait)
}

// unreachedResult returns the result for a machine that never received the job.
func unreachedResult(m *machine, err error) *jobv1.Result {
	if fault.KindOf(err) == fault.Denied {
		return newResult(jobv1.State_STATE_DENIED, fault.Of(err))
	}
	return m.OfflineResult()
}

// OfflineResult returns the result for a target that cannot be reached.
func (t Target) OfflineResult() *jobv1.Result {
	if t.Polled != nil {
		return &jobv1.Result{State: jobv1.State_STATE_OFFLINE, Reason: "its poller is offline", Hint: "warren sources"}
	}
	offline := fault.New(fault.Unavailable, "it is offline").Try("warren ping %s", t.Name)
	if t.Explain != nil {
		offline = t.Explain(offline)
	}
	return newResult(jobv1.State_STATE_OFFLINE, offline)
}

// refusedResult returns the result for an error that a retry would not mend.
func (d *delivery) refusedResult(err error) *jobv1.Result {
	switch {
	// The machine has answered before, so the run may have started.
	case !d.lastAnswer.IsZero():
		return d.unknownResult(err)
	case fault.KindOf(err) == fault.Denied:
		return newResult(jobv1.State_STATE_DENIED, fault.Of(err))
	}
	return newResult(jobv1.State_STATE_FAILED, fault.Of(err))
}

// unknownResult returns the result for a run whose outcome this node will not learn.
func (d *delivery) unknownResult(cause error) *jobv1.Result {
	r := newResult(jobv1.State_STATE_FAILED, fault.Of(cause).Try("warren audit, once %s has reported to a controller", d.machine.Name))
	if errors.Is(cause, errCancelUnconfirmed) {
		r.State = jobv1.State_STATE_CANCELLED
	}
	if !d.firstSent.IsZero() {
		r.Started = d.firstSent.UnixMilli()
	}
	return r
}

// attemptOnce connects to the machine and follows the run. It returns either a final result or an
// error.
func (d *delivery) attemptOnce(ctx context.Context) (*jobv1.Result, error) {
	j := d.job
	select {
	case j.connecting <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	releaseSlot := sync.OnceFunc(func() { <-j.connecting })
	defer releaseSlot()

	if isClosed(j.cancelled) && d.firstSent.IsZero() {
		return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStartedReason}, nil
	}

	connectCtx, stop := context.WithTimeout(ctx, connectWait)
	defer stop()
	runner, done, err := j.req.connectTo(connectCtx, d.machine.Target)
	if err != nil {
		return nil, err
	}
	defer done()

	// Following the run would start it if the machine does not have it yet, so only cancel it.
	if isClosed(j.cancelled) && d.lastAnswer.IsZero() {
		if d.firstSent.IsZero() {
			return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStartedReason}, nil
		}
		return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: "it was cancelled"}, d.sendCancellation(ctx, runner)
	}
	return d.followRun(ctx, runner, releaseSlot)
}

// followRun submits the job, and records the machine's updates until the final result arrives. It
// calls onFirstAnswer at the machine's first message.
func (d *delivery) followRun(ctx context.Context, runner jobv1connect.RunnerServiceClient, onFirstAnswer func()) (*jobv1.Result, error) {
	j := d.job
	m := d.machine
	req := &jobv1.SubmitRequest{Follow: true, StdoutOffset: m.stdout.Size(), StderrOffset: m.stderr.Size()}
	req.Assignment, _ = j.req.Signed.Assign(m.Node)
	var err error
	if req.FollowProof, err = j.req.Signed.FollowProof(j.req.Key, m.runnerNode()); err != nil {
		return nil, err
	}

	var canceller sync.WaitGroup
	defer canceller.Wait()
	callCtx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	answerTimer := time.AfterFunc(answerWait, hangUp)
	defer answerTimer.Stop()

	if d.firstSent.IsZero() {
		d.firstSent = time.Now()
	}
	updates, err := rpc.Open(runner.Submit(callCtx, req))
	if err != nil {
		return nil, d.streamError(err)
	}
	defer func() {
		hangUp() // otherwise Close would read the rest of the stream
		_ = updates.Close()
	}()

	for first := true; updates.Receive(); first = false {
		d.lastAnswer = time.Now()
		if first {
			answerTimer.Stop()
			onFirstAnswer()
			canceller.Go(func() { d.cancelWhenAsked(callCtx, runner) })
		}
		d.recordOutput(ctx, updates.Msg())
		switch r := updates.Msg().GetResult(); {
		// The update has only output.
		case r == nil:
		case job.Over(r.GetState()):
			return r, nil
		default:
			j.setResult(ctx, m, r)
		}
	}
	return nil, d.streamError(updates.Err())
}

// streamError returns the error for a stream that has ended too early: the machine's own error if
// it sent one, and otherwise a lost connection.
func (d *delivery) streamError(err error) error {
	if rpc.IsRemote(err) || connect.CodeOf(err) == connect.CodeUnimplemented {
		return err
	}
	return client.Lost(d.machine.Name)
}

// recordOutput keeps the new output in an update, and passes it on as an event.
func (d *delivery) recordOutput(ctx context.Context, u *jobv1.RunUpdate) {
	if len(u.GetStdout())+len(u.GetStderr()) == 0 {
		return
	}

	j := d.job
	m := d.machine
	fresh := &jobv1.RunUpdate{}
	j.mu.Lock()
	fresh.StdoutOffset, fresh.Stdout = appendNewOutput(&m.stdout, u.GetStdoutOffset(), u.GetStdout())
	fresh.StderrOffset, fresh.Stderr = appendNewOutput(&m.stderr, u.GetStderrOffset(), u.GetStderr())
	j.mu.Unlock()
	j.sendEvent(ctx, &jobv1.RunEvent{Device: m.Name, Update: fresh})
}

// appendNewOutput adds a piece of output that starts at offset to the excerpt, without the bytes
// that were received before. It returns the new part and its offset.
func appendNewOutput(excerpt *client.Excerpt, offset uint64, piece []byte) (uint64, []byte) {
	size := excerpt.Size()
	if offset < size {
		offset, piece = size, piece[min(size-offset, uint64(len(piece))):]
	}
	if len(piece) == 0 {
		return size, nil
	}
	excerpt.Add(offset, piece)
	return offset, piece
}

func (d *delivery) cancelWhenAsked(ctx context.Context, runner jobv1connect.RunnerServiceClient) {
	select {
	case <-d.job.cancelled:
		// If the cancellation has no effect, the delivery ends with errCancelUnconfirmed.
		_ = d.sendCancellation(ctx, runner)
	case <-ctx.Done():
	}
}

func (d *delivery) sendCancellation(ctx context.Context, runner jobv1connect.RunnerServiceClient) error {
	signed, err := d.job.req.Signed.Cancel(d.job.req.Key)
	if err == nil {
		_, err = runner.Cancel(ctx, &jobv1.CancelRunsRequest{Cancellation: signed})
	}
	return err
}
