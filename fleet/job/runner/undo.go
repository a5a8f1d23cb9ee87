package runner

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/probation"
	"warren/internal/retry"
	"warren/mesh/identity"
)

// onProbation is the reason shown for a run whose work has ended, but may still be undone.
const onProbation = "it is on probation, and is undone unless it can be reached"

// probationOf returns how long the machine may be unreachable, and how long it then has to stay
// reachable.
func probationOf(w *jobv1.Work) (limit, steady time.Duration) {
	return job.UndoAfter(w), min(probation.Steady, job.UndoAfter(w)/2)
}

// runWithProbation runs a job's work. A job that may cut the machine off the network can have an
// undo script. A probation then follows the work: the machine has to be reachable, or else the
// script runs. Each step is on disk before the next begins, so that a restarted node continues from
// there. The result is nil if the node stops first.
//
//	work ─> probation ─┬─ reached ─> the work's own result
//	                   └─ cut off ─> undo script ─> failed
func (a *attempt) runWithProbation(ctx context.Context) *jobv1.Result {
	state := proto.CloneOf(a.run.GetProbation())
	isFirstStart := state == nil
	// Work that will not start needs no probation. That is so if the job is refused, or if the
	// machine has rebooted since the attempt was claimed.
	willNotStart := isFirstStart && (a.refusal != nil || a.run.GetBoot() != a.boot)
	if a.job.Work.GetUndo() == nil || willNotStart {
		return a.runWork(ctx)
	}

	if isFirstStart {
		state = &jobv1.LedgerProbation{}
		if refusal := a.prepareProbation(ctx, state); refusal != nil || ctx.Err() != nil {
			return refusal
		}
	}

	// The firewall only has to be as open as it was before the work.
	switch {
	case !state.GetFirewallWasClosed():
		a.firewallCheck = a.cfg.FirewallOpen
	case state.GetFirewallLetOut():
		a.firewallCheck = a.cfg.FirewallLetsOut
	}

	// End is the work's result, and Failure the reason to undo the work. If End is already set, the
	// node has restarted since the work ended. Too many such restarts are also a reason to undo the
	// work.
	if state.GetEnd() == nil {
		state.End, state.Failure = a.runWorkWhileReachable(ctx)
		if state.GetEnd() == nil || (isFirstStart && !a.started) { // the node stops, or there is nothing to undo
			return state.GetEnd()
		}
		a.saveProbation(state)
	} else if state.GetFailure() == "" {
		state.Restarts++
		if state.GetRestarts() >= probation.MaxRestarts {
			state.Failure = fmt.Sprintf("restarted %d times on probation", state.GetRestarts())
		}
		a.saveProbation(state)
	}

	// Unless the work already has to be undone, wait for the machine to be steadily reachable.
	if state.GetFailure() == "" {
		limit, steady := a.probation(a.job.Work)
		switch err := probation.Await(ctx, limit, steady, a.checkReachability); {
		case err == nil:
			return state.GetEnd()
		case ctx.Err() != nil:
			return nil
		default:
			state.Failure = err.Error()
			a.saveProbation(state)
		}
	}

	return a.runUndoScript(ctx, state.GetFailure())
}

// prepareProbation fills in and records the probation before the work starts. It refuses the job if
// the machine is already unreachable, or the undo script cannot start. It returns nil on success
// and when ctx ends.
func (a *attempt) prepareProbation(ctx context.Context, p *jobv1.LedgerProbation) *jobv1.Result {
	limit, _ := a.probation(a.job.Work)
	err := probation.Await(ctx, limit, 0, a.checkReachability)
	refusal := a.admitUser(ctx, a.job) // the check of the undo script runs as that user
	if ctx.Err() != nil {
		return nil
	}
	if refusal != nil {
		return refusal
	}
	if err != nil {
		return newOutcome(failed, "warren doctor on "+a.cfg.Name(), "not started: the machine %v even before the job, so it would have undone it", err)
	}

	// Check that the undo script could start, without running it.
	output, err := newSpool(&jobv1.LedgerRun{}, tailSize)
	if err != nil {
		return a.notStartedResult(err)
	}
	defer output.close()
	trial, err := a.prepareProcess(a.undoJob(), launchOptions{output: output})
	if err == nil {
		trial.release(attemptIsOver)
		err = a.checkScript(a.undoJob())
	}
	if err != nil {
		return a.notStartedResult(fmt.Errorf("its undo script cannot run: %w", err))
	}

	// Record how open the firewall is before the work: in both directions, only outwards, or not at
	// all.
	p.FirewallWasClosed = a.firewallStaysClosed(ctx, a.cfg.FirewallOpen)
	p.FirewallLetOut = p.GetFirewallWasClosed() && !a.firewallStaysClosed(ctx, a.cfg.FirewallLetsOut)
	if ctx.Err() != nil {
		return nil
	}

	startProbation := func(run *jobv1.LedgerRun) {
		run.Probation = proto.CloneOf(p)
		a.run.Stop = run.GetStop()
	}
	if err := a.updateLedger(withSync, startProbation); err != nil {
		return a.unrecordedResult(err)
	}
	return nil
}

// probingNodes returns the nodes that are asked to connect to this machine: the node that submitted
// the job, and the author's node.
func (a *attempt) probingNodes() []identity.NodeID {
	var from identity.NodeID
	copy(from[:], a.run.GetNote().GetFrom())
	return []identity.NodeID{from, a.job.Author.Node}
}

func (a *attempt) firewallPasses(ctx context.Context, check FirewallCheck) bool {
	return check == nil || check(ctx, a.probingNodes()...)
}

// firewallStaysClosed reports whether check fails several times in a row. If lost packets made an
// open firewall seem closed, work that closes the firewall would not be undone.
func (a *attempt) firewallStaysClosed(ctx context.Context, check FirewallCheck) bool {
	for range 3 {
		if a.firewallPasses(ctx, check) {
			return false
		}
	}
	return true
}

// checkReachability probes the machine once. A firewall that the work has closed counts as being
// cut off: the node is then still reachable, but the host's other services are not. The reading is
// empty on success. Otherwise Problem says what is wrong, and Silent that no answer came at all.
func (a *attempt) checkReachability(ctx context.Context) (probation.Reading, error) {
	if !a.cfg.Reachable(ctx, a.probingNodes()...) {
		return probation.Reading{Problem: "could not be reached", Silent: true}, nil
	}
	if !a.firewallPasses(ctx, a.firewallCheck) {
		return probation.Reading{Problem: "could not be reached through its firewall", Silent: true}, nil
	}
	return probation.Reading{}, nil
}

// runWorkWhileReachable runs the work, but ends it and sets failure if the machine stays
// unreachable. A program may hang on the network that it has cut off.
func (a *attempt) runWorkWhileReachable(ctx context.Context) (end *jobv1.Result, failure string) {
	// The work is stopped by a request from outside, or by the reachability watcher below.
	outer := a.stop
	stop := make(chan *jobv1.Result, 2)
	a.stop = stop

	watching, done := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	watchers.Go(func() {
		select {
		case outcome := <-outer:
			stop <- outcome
		case <-watching.Done():
		}
	})

	limit, steady := a.probation(a.job.Work)
	var cutOff error
	watchers.Go(func() {
		for cutOff == nil && retry.Pause(watching, steady) {
			if err := probation.Await(watching, limit, 0, a.checkReachability); err != nil && watching.Err() == nil {
				cutOff = err
				stop <- newOutcome(failed, "", "%v", err)
			}
		}
	})

	end = a.runWork(ctx)
	done()
	watchers.Wait()
	if cutOff != nil {
		failure = cutOff.Error()
	}
	return end, failure
}

// saveProbation records the state of the probation, and releases the program that has ended. It
// ignores a write error, which is no reason to leave the machine cut off.
func (a *attempt) saveProbation(p *jobv1.LedgerProbation) {
	if a.output != nil {
		a.run.Stdout = a.output.headAndTail(stdout)
		a.run.Stderr = a.output.headAndTail(stderr)
	}
	a.run.Probation = proto.CloneOf(p)
	a.run.Process = nil
	a.run.Boot = a.boot

	_ = a.updateLedger(withSync, func(run *jobv1.LedgerRun) {
		run.Probation = proto.CloneOf(p)
		run.Stdout = a.run.GetStdout()
		run.Stderr = a.run.GetStderr()
		run.Spent = run.GetProcess() // for a restarted node to clean up
		run.Process = nil
		run.Boot = a.boot
		run.Result.Reason = onProbation
		run.Reported = false
		a.notifyWaiters()
	})

	a.process.release(attemptIsOver)
	a.process = nil
}

// undoJob returns the job with its undo script in place of its work.
func (a *attempt) undoJob() job.Accepted {
	j := a.job
	j.Work = &jobv1.Work{What: &jobv1.Work_Script{Script: j.Work.GetUndo().GetScript()}, Parameters: j.Work.GetParameters()}
	return j
}

// runUndoScript runs the undo script, which cannot be cancelled, and returns the run's failure.
func (a *attempt) runUndoScript(ctx context.Context, failure string) *jobv1.Result {
	work := a.job
	journal := a.journal
	a.job = a.undoJob()
	a.journal = ""
	a.stop = nil
	a.run.Stop = nil
	defer func() {
		a.job = work
		a.journal = journal
		a.endedNormally = false
	}()

	// Start the script again whenever it is interrupted, up to a limit.
	end := a.interruptedResult("it did not come to its end in several tries")
	for a.endedNormally = false; !a.endedNormally; {
		p := a.run.GetProbation()
		// Count a new try, unless the script may still be running from before the node restarted.
		if a.run.GetProcess() == nil || a.run.GetBoot() != a.boot {
			p.Tries++
			if p.GetTries() > probation.MaxRestarts {
				break
			}
			a.saveProbation(p)
		}

		if end = a.runWork(ctx); end == nil {
			return nil
		}
		a.run.Process = nil
		// After an interruption the machine is probably going down, and the restarted node tries
		// again.
		if !a.endedNormally && !retry.Pause(ctx, a.grace) {
			return nil
		}
	}

	if end.GetState() == done {
		return newOutcome(failed, "", "undone: the machine %s", failure)
	}
	return newOutcome(failed, "check the machine on site, or with warren shell "+a.cfg.Name(), "the machine %s, and its undo script failed: %s", failure, end.GetReason())
}
