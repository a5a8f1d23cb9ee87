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

// This file has the RPCs by which jobs reach this machine. A direct job comes from its author's own
// node, and a stored job from a controller. A submitted run is an offer until it is admitted to the
// ledger, the machine's durable record of jobs. A follower is a caller that streams a run's state
// or output. The plan is the current membership and policy.

// maxEarlyCancellations is how many cancellations of jobs that have not arrived are
// kept for each signer.
const maxEarlyCancellations = 256

// Submit implements RunnerService. It accepts one run of a job, and streams its state. Anything
// that concerns the run, including a refusal, is sent as its result rather than as an error.
func (r *Runner) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	return r.submitRun(ctx, req, out.Send)
}

func (r *Runner) submitRun(ctx context.Context, req *jobv1.SubmitRequest, send func(*jobv1.RunUpdate) error) error {
	plan := r.cfg.Plan()
	from, err := r.authenticateCaller(ctx, plan)
	if err != nil {
		return err
	}
	if job.ClaimsDeviceSet(req.GetAssignment().GetSealed()) { // the run is on a sensor or a virtual machine
		return r.orders.submitRun(ctx, plan, from, req, send)
	}

	// response stays nil as long as nothing has refused the run.
	offered, response := r.checkOffer(plan, from, req)
	isAgentless := offered.Polled != nil
	callerRefusal := r.callerRefusal(plan, offered, isAgentless)
	response = cmp.Or(response, callerRefusal)
	// Output is sent only to the job's author, who asks for it with a signature (the follow proof).
	// A refused job gets no output, so its proof does not matter.
	withOutput := response == nil && len(req.GetFollowProof()) > 0
	if err := r.checkFollowProof(offered, req); withOutput && err != nil {
		return err
	}

	// A permitted caller may follow a run that the machine already has, even if the job would now
	// be refused.
	if callerRefusal == nil {
		var e *entry
		if e, response = r.joinRun(offered, response, withOutput); e != nil {
			return r.followRun(ctx, e, offered.runKey(), req, withOutput, send)
		}
	}

	// There is no run to follow, so response is the only update.
	response.Job = offered.ID.String()
	response.Version = offered.GetVersion()
	response.Run = req.GetRun()
	response.Polled = offered.Polled
	if response.GetState() == denied {
		r.writeAuditNote(Refused, &jobv1.LedgerRun{Result: response, Note: auditNoteOf(offered.Accepted, from)}, r.now(), response.GetReason()+"; "+auditNoteOf(offered.Accepted, from).GetWhat())
	}
	return send(&jobv1.RunUpdate{Result: response})
}

// callerRefusal returns nil if the caller may submit or query the job, and otherwise a refusal. A
// direct job must come from its author's node, and a stored job from a controller. A controller may
// also relay a direct job for a device without an agent, since the right to act on the device does
// not let a technician reach this machine, which polls it.
func (r *Runner) callerRefusal(plan job.Plan, o offer, isAgentless bool) *jobv1.Result {
	author, isTechnician := plan.Technician(o.GetAuthor())
	switch {
	case o.ID == job.ID{}: // the manifest is invalid; refused below
	case o.GetDirect() && isTechnician && author.Node == o.from:
		return nil
	case (!o.GetDirect() || isAgentless) && r.cfg.IsController(o.from):
		return nil
	case o.GetDirect():
		return newOutcome(denied, "warren run, on your own machine", "a job that runs now is accepted only from its author's machine")
	}
	return newOutcome(denied, "warren job create", "a stored job is accepted only from a controller")
}

// checkFollowProof verifies the signature, if req has one, by which the author of a direct job asks
// for its output.
func (r *Runner) checkFollowProof(o offer, req *jobv1.SubmitRequest) error {
	if len(req.GetFollowProof()) > 0 && (!o.GetDirect() || !o.MayFollow(req.GetFollowProof(), r.cfg.Key.ID())) {
		return rpc.Refuse(connect.CodePermissionDenied, "warren job logs", "only the author of a job that runs now can follow its output")
	}
	return nil
}

// Describe implements RunnerService. Only nodes of the fifth release (commit 069cf475) read the
// answer. They take a machine that gives no such answer to be too old.
func (r *Runner) Describe(ctx context.Context, _ *jobv1.DescribeRunnerRequest) (*jobv1.DescribeRunnerResponse, error) {
	if _, err := r.authenticateCaller(ctx, r.cfg.Plan()); err != nil {
		return nil, err
	}
	return &jobv1.DescribeRunnerResponse{ExtendedSchedules: true}, nil
}

// authenticateCaller returns the calling node, which must be a controller or a technician's
// machine.
func (r *Runner) authenticateCaller(ctx context.Context, plan job.Plan) (identity.NodeID, error) {
	from, ok := r.cfg.Caller(ctx)
	if ok && (r.cfg.IsController(from) || slices.ContainsFunc(plan.Technicians, func(t job.Technician) bool { return t.Node == from })) {
		return from, nil
	}
	return from, rpc.Refuse(connect.CodePermissionDenied, "warren status on the machine, which may not have the latest records yet",
		"jobs are accepted only from technicians and controllers")
}

// joinRun finds the offered run or admits it, and registers the caller as a follower of it. If
// there is no run to follow, it returns the response instead. A known run is reported even if it
// would now be refused.
func (r *Runner) joinRun(o offer, refusal *jobv1.Result, withOutput bool) (*entry, *jobv1.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.loadLedger(); err != nil {
		return nil, r.unrecordedResult(err)
	}

	e, run := r.findKnownRun(o)
	if run == nil {
		if refusal == nil {
			e, refusal = r.admitOffer(o, r.now())
		}
		if refusal != nil {
			return nil, refusal
		}
	}

	live := e.liveOf(o.runKey())
	live.followers++
	if withOutput {
		live.readers.Add(1)
	}
	return e, nil
}

// followRun sends a run's state and, if requested, its output and later states.
func (r *Runner) followRun(ctx context.Context, e *entry, k runKey, req *jobv1.SubmitRequest, withOutput bool, send func(*jobv1.RunUpdate) error) (err error) {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		live := e.live[k]
		live.followers--
		live.delivered = live.delivered || (withOutput && err == nil)
		if withOutput {
			live.readers.Add(-1)
		}
		trySignal(r.wake)
	}()

	var lastSent *jobv1.Result
	offsets := [2]uint64{req.GetStdoutOffset(), req.GetStderrOffset()}
	for {
		res, output, changed := r.snapshotRun(e, k, withOutput)
		if res == nil {
			return rpc.Refuse(connect.CodeUnavailable, "again in a moment", "the job was withdrawn from the machine")
		}

		// The final state is sent after all output. So if the run has already ended, it is first
		// reported as running.
		stateBeforeOutput := res
		follows := req.GetFollow() || withOutput
		isLastUpdate := job.Over(res.GetState()) || !follows
		if isLastUpdate && output != nil {
			stateBeforeOutput = &jobv1.Result{Job: res.GetJob(), Version: res.GetVersion(), Run: res.GetRun(), State: running, Started: res.GetStarted(), Attempt: res.GetAttempt()}
		}
		if !proto.Equal(stateBeforeOutput, lastSent) {
			if err := send(&jobv1.RunUpdate{Result: stateBeforeOutput}); err != nil {
				return err
			}
			lastSent = stateBeforeOutput
		}

		// Send all output that is available. more is closed when the program writes again.
		var more <-chan struct{}
		for output != nil {
			var update *jobv1.RunUpdate
			if update, more = output.nextUpdate(&offsets); update == nil {
				break
			}
			if err := send(update); err != nil {
				return err
			}
		}

		switch {
		case isLastUpdate && stateBeforeOutput != res:
			return send(&jobv1.RunUpdate{Result: res})
		case isLastUpdate:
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

// snapshotRun returns a run's state, which is nil if the run is gone, its output, and a channel
// that is closed at the next change.
func (r *Runner) snapshotRun(e *entry, k runKey, withOutput bool) (res *jobv1.Result, output *spool, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run := e.findRun(k)
	live := e.live[k]
	if run == nil {
		return nil, nil, nil
	}

	res = proto.CloneOf(run.GetResult())
	res.Manifest = nil
	res.Summary = ""
	if !withOutput {
		return res, nil, r.changed
	}

	// The spool of a finished run may be gone. It is then rebuilt from the excerpt in the ledger.
	if live.output == nil && isOver(run) && run.GetStdout().GetSize()+run.GetStderr().GetSize() > 0 {
		live.output, _ = newSpool(run, ringSizeOf(run)) // after an error, the result has no output
	}
	return res, live.output, r.changed
}

// Cancel implements RunnerService. The runs end even if the cancellation cannot be written to disk.
func (r *Runner) Cancel(ctx context.Context, req *jobv1.CancelRunsRequest) (*jobv1.CancelRunsResponse, error) {
	plan := r.cfg.Plan()
	if _, err := r.authenticateCaller(ctx, plan); err != nil {
		return nil, err
	}

	c := &jobv1.Cancellation{}
	signers, err := identity.Open(req.GetCancellation(), identity.TypeJobCancellation, c)
	if err != nil || !bytes.Equal(c.GetMesh(), plan.Mesh[:]) || len(c.GetId()) != len(job.ID{}) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren job cancel", "this is not a valid cancellation for this mesh")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.loadLedger(); err != nil {
		return nil, r.diskError(err)
	}

	// The first signer who is the job's author or an admin counts. The author of a job that has not
	// arrived is unknown, so any technician's cancellation is stored, and checked on arrival.
	entries := r.ledger.entriesOfJob(job.ID(c.GetId()))
	for _, key := range signers {
		signer, isTechnician := plan.Technician(key)
		switch {
		case len(entries) == 0 && isTechnician:
			err = r.cancelEarly(&jobv1.LedgerCancellation{Id: c.GetId(), Version: c.GetVersion(), Signer: key, Admin: signer.Admin})
		case len(entries) > 0 && (signer.Admin || bytes.Equal(key, entries[0].GetAuthor())):
			for _, e := range entries {
				err = cmp.Or(r.cancelVersions(e, c.GetVersion(), req.GetCancellation()), err)
			}
		default:
			continue
		}
		if err != nil {
			return nil, r.diskError(err)
		}
		return &jobv1.CancelRunsResponse{}, nil
	}

	return nil, rpc.Refuse(connect.CodePermissionDenied, "ask one of them", "only its author or an admin can cancel a job")
}

func (r *Runner) diskError(err error) error {
	return rpc.Refuse(connect.CodeUnavailable, "warren shell "+r.cfg.Name()+", to check its disk", "the machine cannot record it: %w", err)
}

// cancelVersions ends the job's versions up to and including version. r.mu must be held.
func (r *Runner) cancelVersions(e *entry, version uint32, cancellation *warrenv1.Statement) error {
	// The cancellation is already known, but may not be on disk yet.
	if version <= e.GetCancelled() {
		return r.ledger.flush()
	}

	e.Cancelled = version
	for _, run := range e.GetRuns() {
		if keyOf(run).version <= version {
			e.stopRun(run, cancelledResult(), r.now())
		}
	}
	if e.GetVersion() <= version {
		if !e.header.GetDirect() {
			e.EndedBy = cancellation // proof for controllers that lose it
		}
		e.setAssignment(nil)
		e.check.reset()
		r.publishChecks()
	}

	defer r.notifyWaiters()
	r.orders.requestRecheck()
	return r.ledger.writeEntry(e, withSync)
}

// cancelEarly records the cancellation of a job that has not arrived yet.
func (r *Runner) cancelEarly(c *jobv1.LedgerCancellation) error {
	b := r.ledger.bounds
	if slices.ContainsFunc(b.GetCancellations(), func(old *jobv1.LedgerCancellation) bool { return proto.Equal(old, c) }) {
		return r.ledger.flush()
	}

	// Add the cancellation, and keep only the signer's newest maxEarlyCancellations.
	b.Cancellations = append(b.Cancellations, c)
	bySigner := 0
	for i, old := range slices.Backward(b.GetCancellations()) {
		if !bytes.Equal(old.GetSigner(), c.GetSigner()) {
			continue
		}
		bySigner++
		if bySigner > maxEarlyCancellations {
			b.Cancellations = slices.Delete(b.Cancellations, i, i+1)
		}
	}
	return r.ledger.writeEntry(nil, withSync)
}

// Withdraw implements RunnerService. A controller takes back jobs that no longer apply to this
// machine. Unlike a cancellation, this leaves running programs alone, and the job may come again.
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

	if err := cmp.Or(r.orders.withdrawOrders(ids), r.withdrawJobs(ids)); err != nil {
		return nil, r.diskError(err)
	}
	return &jobv1.WithdrawResponse{}, nil
}

func (r *Runner) withdrawJobs(ids map[job.ID]bool) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.loadLedger(); err != nil {
		return err
	}

	for id := range ids {
		e := r.ledger.entries[id]
		if e == nil || e.GetAssignment() == nil {
			continue
		}

		// The numbers of the scheduled runs stay unused, in case the machine matches again.
		e.Runs = slices.DeleteFunc(e.Runs, func(run *jobv1.LedgerRun) bool { return run.GetResult().GetState() == scheduled })
		e.setAssignment(nil)
		e.Checked = nil
		e.check.reset()
		r.publishChecks()
		err = cmp.Or(r.ledger.writeEntry(e, withSync), err)
		r.notifyWaiters()
	}
	return err
}
