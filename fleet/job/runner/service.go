package runner

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// maxEarlyCancellations is how many cancellations of jobs that have not arrived are
// kept for each signer.
const maxEarlyCancellations = 256

// Submit implements RunnerService. Whatever concerns the run, a refusal too, is
// answered as its result.
func (r *Runner) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	return r.submit(ctx, req, out.Send)
}

func (r *Runner) submit(ctx context.Context, req *jobv1.SubmitRequest, send func(*jobv1.RunUpdate) error) error {
	plan := r.cfg.Plan()
	from, err := r.caller(ctx, plan)
	if err != nil {
		return err
	}
	if job.ClaimsDeviceSet(req.GetAssignment().GetSealed()) {
		return r.desk.submit(ctx, plan, from, req, send)
	}
	o, answer := r.examine(plan, from, req)
	stranger := r.wrongCaller(plan, o, o.Polled != nil)
	answer = cmp.Or(answer, stranger)
	withOutput := answer == nil && len(req.GetFollowProof()) > 0
	if err := r.mayFollow(o, req); withOutput && err != nil {
		return err
	}

	if stranger == nil {
		var e *entry
		if e, answer = r.enter(o, answer, withOutput); e != nil {
			return r.follow(ctx, e, o.key(), req, withOutput, send)
		}
	}
	answer.Job = o.ID.String()
	answer.Version = o.GetVersion()
	answer.Run = req.GetRun()
	answer.Polled = o.Polled
	if answer.GetState() == denied {
		r.note(Refused, &jobv1.LedgerRun{Result: answer, Note: noteOf(o.Accepted, from)}, r.now(), answer.GetReason()+"; "+noteOf(o.Accepted, from).GetWhat())
	}
	return send(&jobv1.RunUpdate{Result: answer})
}

// wrongCaller is the answer to whoever may not hand a job over or ask about it; else nil.
func (r *Runner) wrongCaller(plan job.Plan, o offer, polled bool) *jobv1.Result {
	author, inForce := plan.Technician(o.GetAuthor())
	switch {
	case o.ID == job.ID{}:
	case o.GetDirect() && inForce && author.Node == o.from:
		return nil
	// A grant on a source opens no path to its poller, so a controller passes such a run on.
	case (!o.GetDirect() || polled) && r.cfg.IsController(o.from):
		return nil
	case o.GetDirect():
		return outcome(denied, "warren run, on your own machine", "a job that runs now is accepted only from its author's machine")
	}
	return outcome(denied, "warren job create", "a stored job is accepted only from a controller")
}

func (r *Runner) mayFollow(o offer, req *jobv1.SubmitRequest) error {
	if len(req.GetFollowProof()) > 0 && (!o.GetDirect() || !o.MayFollow(req.GetFollowProof(), r.cfg.Key.ID())) {
		return rpc.Refuse(connect.CodePermissionDenied, "warren job logs", "only the author of a job that runs now can follow its output")
	}
	return nil
}

// Describe implements RunnerService.
func (r *Runner) Describe(ctx context.Context, _ *jobv1.DescribeRunnerRequest) (*jobv1.DescribeRunnerResponse, error) {
	if _, err := r.caller(ctx, r.cfg.Plan()); err != nil {
		return nil, err
	}
	return &jobv1.DescribeRunnerResponse{ExtendedSchedules: true}, nil
}

// caller lets in controllers and the machines of technicians.
func (r *Runner) caller(ctx context.Context, plan job.Plan) (identity.NodeID, error) {
	from, ok := r.cfg.Caller(ctx)
	if ok && (r.cfg.IsController(from) || slices.ContainsFunc(plan.Technicians, func(t job.Technician) bool { return t.Node == from })) {
		return from, nil
	}
	return from, rpc.Refuse(connect.CodePermissionDenied, "warren status on the machine, which may not have the latest records yet",
		"jobs are accepted only from technicians and controllers")
}

// enter finds the run or admits it, and counts the caller among its followers. Else
// it gives the answer. A run that is known is told even if it would now be refused.
func (r *Runner) enter(o offer, refusal *jobv1.Result, withOutput bool) (*entry, *jobv1.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.load(); err != nil {
		return nil, r.unrecorded(err)
	}
	e, run := r.known(o)
	if run == nil {
		if refusal == nil {
			e, refusal = r.admit(o, r.now())
		}
		if refusal != nil {
			return nil, refusal
		}
	}
	l := e.liveOf(o.key())
	l.followers++
	if withOutput {
		l.readers.Add(1)
	}
	return e, nil
}

// follow sends a run's state, and as asked its output and further states.
func (r *Runner) follow(ctx context.Context, e *entry, k key, req *jobv1.SubmitRequest, withOutput bool, send func(*jobv1.RunUpdate) error) (err error) {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		l := e.live[k]
		l.followers--
		l.delivered = l.delivered || withOutput && err == nil
		if withOutput {
			l.readers.Add(-1)
		}
		poke(r.wake)
	}()
	var told *jobv1.Result
	offsets := [2]uint64{req.GetStdoutOffset(), req.GetStderrOffset()}
	for {
		res, output, changed := r.look(e, k, withOutput)
		if res == nil {
			return rpc.Refuse(connect.CodeUnavailable, "again in a moment", "the job was withdrawn from the machine")
		}
		// The end comes after all output, also where the run was faster than this.
		state, last := res, job.Over(res.GetState()) || !req.GetFollow() && !withOutput
		if last && output != nil {
			state = &jobv1.Result{Job: res.GetJob(), Version: res.GetVersion(), Run: res.GetRun(), State: running, Started: res.GetStarted(), Attempt: res.GetAttempt()}
		}
		if !proto.Equal(state, told) {
			if err := send(&jobv1.RunUpdate{Result: state}); err != nil {
				return err
			}
			told = state
		}
		var more <-chan struct{}
		for output != nil {
			var update *jobv1.RunUpdate
			if update, more = output.next(&offsets); update == nil {
				break
			}
			if err := send(update); err != nil {
				return err
			}
		}
		switch {
		case last && state != res:
			return send(&jobv1.RunUpdate{Result: res})
		case last:
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-more:
		}
	}
}

func (r *Runner) look(e *entry, k key, withOutput bool) (res *jobv1.Result, output *spool, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run := e.find(k)
	l := e.live[k]
	if run == nil {
		return nil, nil, nil
	}
	res = proto.CloneOf(run.GetResult())
	res.Manifest = nil
	res.Summary = ""
	if !withOutput {
		return res, nil, r.changed
	}
	if l.output == nil && over(run) && run.GetStdout().GetSize()+run.GetStderr().GetSize() > 0 {
		l.output, _ = newSpool(run, ringOf(run)) // else the result goes without
	}
	return res, l.output, r.changed
}

// Cancel implements RunnerService. Runs end even if it fails for the disk.
func (r *Runner) Cancel(ctx context.Context, req *jobv1.CancelRunsRequest) (*jobv1.CancelRunsResponse, error) {
	plan := r.cfg.Plan()
	if _, err := r.caller(ctx, plan); err != nil {
		return nil, err
	}
	c := &jobv1.Cancellation{}
	signers, err := identity.Open(req.GetCancellation(), identity.TypeJobCancellation, c)
	if err != nil || !bytes.Equal(c.GetMesh(), plan.Mesh[:]) || len(c.GetId()) != len(job.ID{}) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren job cancel", "this is not a valid cancellation for this mesh")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.load(); err != nil {
		return nil, r.unavailable(err)
	}
	entries := r.ledger.siblings(job.ID(c.GetId()))
	for _, key := range signers {
		signer, inForce := plan.Technician(key)
		switch {
		case len(entries) == 0 && inForce:
			err = r.cancelEarly(&jobv1.LedgerCancellation{Id: c.GetId(), Version: c.GetVersion(), Signer: key, Admin: signer.Admin})
		case len(entries) > 0 && (signer.Admin || bytes.Equal(key, entries[0].GetAuthor())):
			for _, e := range entries {
				err = cmp.Or(r.cancel(e, c.GetVersion(), req.GetCancellation()), err)
			}
		default:
			continue
		}
		if err != nil {
			return nil, r.unavailable(err)
		}
		return &jobv1.CancelRunsResponse{}, nil
	}
	return nil, rpc.Refuse(connect.CodePermissionDenied, "ask one of them", "only its author or an admin can cancel a job")
}

func (r *Runner) unavailable(err error) error {
	return rpc.Refuse(connect.CodeUnavailable, "warren shell "+r.cfg.Name()+", to check its disk", "the machine cannot record it: %w", err)
}

func (r *Runner) cancel(e *entry, version uint32, cancellation *warrenv1.Statement) error {
	if version <= e.GetCancelled() {
		return r.ledger.flush()
	}
	e.Cancelled = version
	for _, run := range e.GetRuns() {
		if keyOf(run).version <= version {
			e.stop(run, wasCancelled(), r.now())
		}
	}
	if e.GetVersion() <= version {
		if !e.header.GetDirect() {
			e.EndedBy = cancellation
		}
		e.hold(nil)
		e.check.reset()
		r.publishChecks()
	}
	defer r.announce()
	r.desk.recheck()
	return r.ledger.write(e, true)
}

func (r *Runner) cancelEarly(c *jobv1.LedgerCancellation) error {
	b := r.ledger.bounds
	if slices.ContainsFunc(b.GetCancellations(), func(old *jobv1.LedgerCancellation) bool { return proto.Equal(old, c) }) {
		return r.ledger.flush()
	}
	b.Cancellations = append(b.Cancellations, c)
	own := 0
	for i, old := range slices.Backward(b.GetCancellations()) {
		if !bytes.Equal(old.GetSigner(), c.GetSigner()) {
			continue
		}
		if own++; own > maxEarlyCancellations {
			b.Cancellations = slices.Delete(b.Cancellations, i, i+1)
		}
	}
	return r.ledger.write(nil, true)
}

// Withdraw implements RunnerService.
func (r *Runner) Withdraw(ctx context.Context, req *jobv1.WithdrawRequest) (*jobv1.WithdrawResponse, error) {
	if from, ok := r.cfg.Caller(ctx); !ok || !r.cfg.IsController(from) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren job cancel", "only a controller can withdraw a job")
	}
	ids := map[job.ID]bool{}
	for _, named := range append(req.GetMore(), req.GetId()) {
		var id job.ID
		copy(id[:], named)
		ids[id] = true
	}
	if err := cmp.Or(r.desk.withdraw(ids), r.withdraw(ids)); err != nil {
		return nil, r.unavailable(err)
	}
	return &jobv1.WithdrawResponse{}, nil
}

func (r *Runner) withdraw(ids map[job.ID]bool) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.load(); err != nil {
		return err
	}
	for id := range ids {
		e := r.ledger.entries[id]
		if e == nil || e.GetAssignment() == nil {
			continue
		}
		// Their numbers stay unused, in case the machine matches again.
		e.Runs = slices.DeleteFunc(e.Runs, func(run *jobv1.LedgerRun) bool { return run.GetResult().GetState() == scheduled })
		e.hold(nil)
		e.Checked = nil
		e.check.reset()
		r.publishChecks()
		err = cmp.Or(r.ledger.write(e, true), err)
		r.announce()
	}
	return err
}
