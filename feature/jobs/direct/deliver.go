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
	// connectWait is how long a machine has to be reached, and answerWait how long it
	// then has for its first word.
	connectWait, answerWait = 5 * time.Second, 30 * time.Second
	// A machine that was lost is waited for as long as its run had lasted, within
	// these bounds. An action may reboot it, and work with an undo script may cut it off,
	// so those always get the longer.
	shortestAbsence, longestAbsence = 15 * time.Second, 15 * time.Minute
	// Pauses between two attempts to reconnect.
	firstPause, lastPause = 200 * time.Millisecond, 3 * time.Second

	notStarted = "it was cancelled before it started there"
)

var errUnconfirmed = errors.New("the machine has not confirmed the cancellation, so the job may still run there")

// delivery takes a job to one machine, and follows it there.
type delivery struct {
	job     *Job
	machine *machine
	// sent is when the machine may have got the job first; heard is when it last said
	// something. Either is zero before.
	sent, heard time.Time
}

// deliver leaves the machine with a result that is over.
func (j *Job) deliver(node context.Context, m *machine) {
	terms := j.Manifest.GetTerms()
	longest := time.Duration(terms.GetRetries()+1)*(j.req.Signed.Longest(job.UndoAfter(j.Work))+time.Duration(terms.GetRetrySeconds())*time.Second) + longestAbsence
	ctx, stop := context.WithTimeoutCause(node, longest, errors.New("the machine has sent no result, although the timeout is long over"))
	defer stop()
	ctx, end := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer end(nil)
	watcher.Go(func() {
		select {
		case <-j.cancelled:
			retry.Pause(ctx, cancelWait)
			end(errUnconfirmed)
		case <-ctx.Done():
		}
	})
	d := &delivery{job: j, machine: m}
	j.set(node, m, d.result(ctx))
}

// result tries until there is one, or no hope of one.
func (d *delivery) result(ctx context.Context) *jobv1.Result {
	var lost time.Time
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		r, err := d.attempt(ctx)
		switch {
		case err == nil:
			return r
		case ctx.Err() != nil:
			return d.unknown(context.Cause(ctx))
		case connect.CodeOf(err) == connect.CodeUnimplemented: // it counts as unavailable, but has run nothing
			return outcome(jobv1.State_STATE_FAILED,
				fault.New(fault.Unavailable, "it does not serve the call for this job").Try("upgrade warren on %s", d.machine.Name))
		case d.sent.IsZero():
			return unreached(d.machine, err)
		case !client.Interrupted(err):
			return d.refused(err)
		case lost.IsZero() || d.heard.After(lost):
			lost = time.Now()
			pause = firstPause
			if !d.heard.IsZero() {
				r := proto.CloneOf(d.machine.result)
				r.Reason = "the connection was lost; reconnecting"
				d.job.set(ctx, d.machine, r)
			}
		case time.Since(lost) < d.patience(lost):
		case rpc.IsRemote(err):
			return d.refused(err)
		default:
			return d.unknown(errors.New("the connection was lost and the machine has not come back, so the job may or may not have finished"))
		}
		retry.Pause(ctx, pause/2+rand.N(pause/2))
	}
}

func (d *delivery) patience(lost time.Time) time.Duration {
	if d.job.Work.GetAction() != nil || d.job.Work.GetUndo() != nil {
		return longestAbsence
	}
	return min(max(lost.Sub(d.sent), shortestAbsence), longestAbsence)
}

// unreached is the result of a machine that never got the job.
func unreached(m *machine, err error) *jobv1.Result {
	if fault.KindOf(err) == fault.Denied {
		return outcome(jobv1.State_STATE_DENIED, fault.Of(err))
	}
	return m.Absent()
}

// Absent is the result of a target that cannot be reached.
func (t Target) Absent() *jobv1.Result {
	if t.Polled != nil {
		return &jobv1.Result{State: jobv1.State_STATE_OFFLINE, Reason: "its poller is offline", Hint: "warren sources"}
	}
	offline := fault.New(fault.Unavailable, "it is offline").Try("warren ping %s", t.Name)
	if t.Explain != nil {
		offline = t.Explain(offline)
	}
	return outcome(jobv1.State_STATE_OFFLINE, offline)
}

// refused is the result of an error that trying again does not mend.
func (d *delivery) refused(err error) *jobv1.Result {
	switch {
	case !d.heard.IsZero():
		return d.unknown(err)
	case fault.KindOf(err) == fault.Denied:
		return outcome(jobv1.State_STATE_DENIED, fault.Of(err))
	}
	return outcome(jobv1.State_STATE_FAILED, fault.Of(err))
}

// unknown is the result of a run whose end this node will not learn.
func (d *delivery) unknown(why error) *jobv1.Result {
	r := outcome(jobv1.State_STATE_FAILED, fault.Of(why).Try("warren audit, once %s has reported to a controller", d.machine.Name))
	if errors.Is(why, errUnconfirmed) {
		r.State = jobv1.State_STATE_CANCELLED
	}
	if !d.sent.IsZero() {
		r.Started = d.sent.UnixMilli()
	}
	return r
}

// attempt connects once. It gives either a result that is over, or an error.
func (d *delivery) attempt(ctx context.Context) (*jobv1.Result, error) {
	j := d.job
	select {
	case j.connecting <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	connected := sync.OnceFunc(func() { <-j.connecting })
	defer connected()
	if closed(j.cancelled) && d.sent.IsZero() {
		return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStarted}, nil
	}
	brief, stop := context.WithTimeout(ctx, connectWait)
	defer stop()
	runner, done, err := j.req.connect(brief, d.machine.Target)
	if err != nil {
		return nil, err
	}
	defer done()
	if closed(j.cancelled) && d.heard.IsZero() { // to ask about the run would start it
		if d.sent.IsZero() {
			return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: notStarted}, nil
		}
		return &jobv1.Result{State: jobv1.State_STATE_CANCELLED, Reason: "it was cancelled"}, d.cancel(ctx, runner)
	}
	return d.follow(ctx, runner, connected)
}

// follow calls answered when the machine has said its first word.
func (d *delivery) follow(ctx context.Context, runner jobv1connect.RunnerServiceClient, answered func()) (*jobv1.Result, error) {
	j := d.job
	m := d.machine
	req := &jobv1.SubmitRequest{Follow: true, StdoutOffset: m.stdout.Size(), StderrOffset: m.stderr.Size()}
	req.Assignment, _ = j.req.Signed.Assign(m.Node)
	var err error
	if req.FollowProof, err = j.req.Signed.FollowProof(j.req.Key, m.runner()); err != nil {
		return nil, err
	}
	var canceller sync.WaitGroup
	defer canceller.Wait()
	call, hangUp := context.WithCancel(ctx)
	defer hangUp()
	silence := time.AfterFunc(answerWait, hangUp)
	defer silence.Stop()
	if d.sent.IsZero() {
		d.sent = time.Now()
	}
	updates, err := rpc.Open(runner.Submit(call, req))
	if err != nil {
		return nil, d.broken(err)
	}
	defer func() {
		hangUp() // else Close reads on
		_ = updates.Close()
	}()
	for first := true; updates.Receive(); first = false {
		d.heard = time.Now()
		if first {
			silence.Stop()
			answered()
			canceller.Go(func() { d.cancelWhenAsked(call, runner) })
		}
		d.output(ctx, updates.Msg())
		switch r := updates.Msg().GetResult(); {
		case r == nil:
		case job.Over(r.GetState()):
			return r, nil
		default:
			j.set(ctx, m, r)
		}
	}
	return nil, d.broken(updates.Err())
}

// broken is why a stream ended too early: what the machine said, else a lost
// connection.
func (d *delivery) broken(err error) error {
	if rpc.IsRemote(err) || connect.CodeOf(err) == connect.CodeUnimplemented {
		return err
	}
	return client.Lost(d.machine.Name)
}

func (d *delivery) output(ctx context.Context, u *jobv1.RunUpdate) {
	if len(u.GetStdout())+len(u.GetStderr()) == 0 {
		return
	}
	j := d.job
	m := d.machine
	fresh := &jobv1.RunUpdate{}
	j.mu.Lock()
	fresh.StdoutOffset, fresh.Stdout = take(&m.stdout, u.GetStdoutOffset(), u.GetStdout())
	fresh.StderrOffset, fresh.Stderr = take(&m.stderr, u.GetStderrOffset(), u.GetStderr())
	j.mu.Unlock()
	j.emit(ctx, &jobv1.RunEvent{Device: m.Name, Update: fresh})
}

// take adds a piece to what is kept, and gives the part of it that is new.
func take(kept *client.Excerpt, offset uint64, piece []byte) (uint64, []byte) {
	had := kept.Size()
	if offset < had {
		offset, piece = had, piece[min(had-offset, uint64(len(piece))):]
	}
	if len(piece) == 0 {
		return had, nil
	}
	kept.Add(offset, piece)
	return offset, piece
}

func (d *delivery) cancelWhenAsked(ctx context.Context, runner jobv1connect.RunnerServiceClient) {
	select {
	case <-d.job.cancelled:
		_ = d.cancel(ctx, runner) // without effect, it ends as errUnconfirmed
	case <-ctx.Done():
	}
}

func (d *delivery) cancel(ctx context.Context, runner jobv1connect.RunnerServiceClient) error {
	signed, err := d.job.req.Signed.Cancel(d.job.req.Key)
	if err == nil {
		_, err = runner.Cancel(ctx, &jobv1.CancelRunsRequest{Cancellation: signed})
	}
	return err
}
