package runner

import (
	"cmp"
	"context"
	"slices"

	"connectrpc.com/connect/v2"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/rpc"
)

// A machine holds a job while it has an unfinished run of it, or starts its runs by its own clock
// (a self-timed job). The leading controller asks for these jobs and compares them with the jobs
// that it stores, since either side may have been restored from a backup. Direct jobs, which come
// straight from a technician's node, are left out.

// heldPerMessage is how many runs or jobs share a message of ListHeld.
const heldPerMessage = 200

// ListHeld implements RunnerService. It reports to a controller which stored jobs this machine
// holds.
func (r *Runner) ListHeld(ctx context.Context, _ *jobv1.ListHeldRequest, out jobv1connect.RunnerServiceListHeldServerStream) error {
	return r.sendHeld(ctx, out.Send)
}

func (r *Runner) sendHeld(ctx context.Context, send func(*jobv1.HeldJobs) error) error {
	if from, ok := r.cfg.Caller(ctx); !ok || !r.cfg.IsController(from) {
		return rpc.Refuse(connect.CodePermissionDenied, "warren job list", "only a controller can ask which jobs a machine holds")
	}
	held, err := r.collectHeld()
	if err != nil {
		return r.diskError(err)
	}

	for runs := range slices.Chunk(held.GetRuns(), heldPerMessage) {
		if err := send(&jobv1.HeldJobs{Runs: runs}); err != nil {
			return err
		}
	}
	for ended := range slices.Chunk(held.GetEnded(), heldPerMessage) {
		if err := send(&jobv1.HeldJobs{Ended: ended}); err != nil {
			return err
		}
	}
	return nil
}

// collectHeld lists the unfinished runs, and the signed proofs that versions of jobs have been
// cancelled or replaced.
func (r *Runner) collectHeld() (*jobv1.HeldJobs, error) {
	r.orders.mu.Lock()
	defer r.orders.mu.Unlock()
	if err := r.orders.loadOrderSets(); err != nil {
		return nil, err
	}

	held := &jobv1.HeldJobs{}
	// addRun lists a run, unless the run is over, or its job is direct or no longer has a manifest
	// here.
	addRun := func(h job.Header, run *jobv1.Result) {
		if h.Manifest == nil || h.GetDirect() || job.Over(run.GetState()) {
			return
		}
		held.Runs = append(held.Runs, &jobv1.Result{
			Job: h.ID.String(), Version: cmp.Or(run.GetVersion(), h.GetVersion()), Run: run.GetRun(), Summary: h.GetTerms().GetName(),
			State: run.GetState(), Due: run.GetDue(), Alert: run.GetAlert(), Asleep: run.GetAsleep(), Polled: run.GetPolled(),
		})
	}

	// Runs on sensors and virtual machines (orders) are kept apart from the ledger of other runs.
	for _, set := range r.orders.sets {
		for o := range set.open {
			addRun(set.job.Header, o.toResult(r.cfg.Key.ID()))
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.ledger.entries {
		if e.header.SelfTimed() {
			addRun(e.header, e.selfTimedState(r.now()))
		}
		for _, run := range e.GetRuns() {
			addRun(e.header, run.GetResult())
		}
		if e.GetEndedBy() != nil {
			held.Ended = append(held.Ended, &jobv1.EndedJob{Job: e.jobID().String(), Proof: e.GetEndedBy()})
		}
	}
	return held, nil
}

// reportRestart makes the leader ask which jobs this machine holds, if it holds any. The machine's
// state may have been rolled back, and gossip does not notice a quick restart.
func (r *Runner) reportRestart() {
	held, err := r.collectHeld()
	if len(held.GetRuns()) > 0 {
		err = r.cfg.Outbox.Put(fleet.Results, []byte(job.RestartNotice))
	}
	if err != nil {
		r.cfg.Log.Warn("restart was not reported", "error", err)
	}
}
