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

// onProbation is the reason of a run whose work has ended, and which may still be undone.
const onProbation = "it is on probation, and is undone unless it can be reached"

func probationOf(w *jobv1.Work) (limit, steady time.Duration) {
	return job.UndoAfter(w), min(probation.Steady, job.UndoAfter(w)/2)
}

// guarded is work, followed by a probation where the job has an undo script. Each step is
// on disk before the next begins, and a later node goes on from there.
//
//	work ─> probation ─┬─ reached ─> the work's own result
//	                   └─ cut off ─> undo script ─> failed
func (a *attempt) guarded(ctx context.Context) *jobv1.Result {
	p := proto.CloneOf(a.run.GetProbation())
	fresh := p == nil
	if a.job.Work.GetUndo() == nil || fresh && (a.refusal != nil || a.run.GetBoot() != a.boot) {
		return a.work(ctx)
	}
	if fresh {
		p = &jobv1.LedgerProbation{}
		if refusal := a.arm(ctx, p); refusal != nil || ctx.Err() != nil {
			return refusal
		}
	}
	switch {
	case !p.GetFirewallWasClosed():
		a.firewallCheck = a.cfg.FirewallOpen
	case p.GetFirewallLetOut():
		a.firewallCheck = a.cfg.FirewallLetsOut
	}
	if p.GetEnd() == nil {
		p.End, p.Failure = a.watchedWork(ctx)
		if p.GetEnd() == nil || fresh && !a.started {
			return p.GetEnd()
		}
		a.enter(p)
	} else if p.GetFailure() == "" {
		p.Restarts++
		if p.GetRestarts() >= probation.MaxRestarts {
			p.Failure = fmt.Sprintf("restarted %d times on probation", p.GetRestarts())
		}
		a.enter(p)
	}
	if p.GetFailure() == "" {
		limit, steady := a.probation(a.job.Work)
		switch err := probation.Await(ctx, limit, steady, a.reading); {
		case err == nil:
			return p.GetEnd()
		case ctx.Err() != nil:
			return nil
		default:
			p.Failure = err.Error()
			a.enter(p)
		}
	}
	return a.undo(ctx, p.GetFailure())
}

// arm fills in and records the probation. It refuses the job if the machine is unreachable already, or the undo
// script cannot start. It returns nil on success and when ctx ends.
func (a *attempt) arm(ctx context.Context, p *jobv1.LedgerProbation) *jobv1.Result {
	limit, _ := a.probation(a.job.Work)
	err := probation.Await(ctx, limit, 0, a.reading)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return outcome(failed, "warren doctor on "+a.cfg.Name(), "not started: the machine %v even before the job, so it would have undone it", err)
	}
	output, err := newSpool(&jobv1.LedgerRun{}, tailSize)
	if err != nil {
		return a.notStarted(err)
	}
	defer output.close()
	trial, err := a.prepare(a.undoJob(), launch{output: output})
	if err == nil {
		trial.release(true)
		err = a.checkScript(a.undoJob())
	}
	if err != nil {
		return a.notStarted(fmt.Errorf("its undo script cannot run: %w", err))
	}

	p.FirewallWasClosed = a.firewallStaysClosed(ctx, a.cfg.FirewallOpen)
	p.FirewallLetOut = p.GetFirewallWasClosed() && !a.firewallStaysClosed(ctx, a.cfg.FirewallLetsOut)
	if ctx.Err() != nil {
		return nil
	}
	if err := a.record(true, func(run *jobv1.LedgerRun) { run.Probation, a.run.Stop = proto.CloneOf(p), run.GetStop() }); err != nil {
		return a.unrecorded(err)
	}
	return nil
}

// witnesses are the machine that has handed the job over, and that of its author.
func (a *attempt) witnesses() []identity.NodeID {
	var from identity.NodeID
	copy(from[:], a.run.GetNote().GetFrom())
	return []identity.NodeID{from, a.job.Author.Node}
}

func (a *attempt) firewallPasses(ctx context.Context, check FirewallCheck) bool {
	return check == nil || check(ctx, a.witnesses()...)
}

// firewallStaysClosed looks several times. If lost packets made an open firewall seem closed, work
// that closes it would be kept.
func (a *attempt) firewallStaysClosed(ctx context.Context, check FirewallCheck) bool {
	for range 3 {
		if a.firewallPasses(ctx, check) {
			return false
		}
	}
	return true
}

// reading counts a firewall that the work has closed as being cut off. The node is still
// reached then, but the host's other services are not.
func (a *attempt) reading(ctx context.Context) (probation.Reading, error) {
	if !a.cfg.Reachable(ctx, a.witnesses()...) {
		return probation.Reading{Lack: "could not be reached", Silent: true}, nil
	}
	if !a.firewallPasses(ctx, a.firewallCheck) {
		return probation.Reading{Lack: "could not be reached through its firewall", Silent: true}, nil
	}
	return probation.Reading{}, nil
}

// watchedWork is work that is ended if the machine stays out of reach, since a program may
// hang on the network that it has cut. failure is then set.
func (a *attempt) watchedWork(ctx context.Context) (end *jobv1.Result, failure string) {
	outer := a.stop
	stop := make(chan *jobv1.Result, 2)
	a.stop = stop
	watching, done := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	watchers.Go(func() {
		select {
		case why := <-outer:
			stop <- why
		case <-watching.Done():
		}
	})
	limit, steady := a.probation(a.job.Work)
	var cutOff error
	watchers.Go(func() {
		for cutOff == nil && retry.Pause(watching, steady) {
			if err := probation.Await(watching, limit, 0, a.reading); err != nil && watching.Err() == nil {
				cutOff = err
				stop <- outcome(failed, "", "%v", err)
			}
		}
	})
	end = a.work(ctx)
	done()
	watchers.Wait()
	if cutOff != nil {
		failure = cutOff.Error()
	}
	return end, failure
}

// enter records how far the probation is, and lets go of the program that has ended. A disk
// that takes nothing is no reason to leave the machine cut off.
func (a *attempt) enter(p *jobv1.LedgerProbation) {
	if a.output != nil {
		a.run.Stdout, a.run.Stderr = a.output.excerpt(stdout), a.output.excerpt(stderr)
	}
	a.run.Probation = proto.CloneOf(p)
	a.run.Process = nil
	a.run.Boot = a.boot
	_ = a.record(true, func(run *jobv1.LedgerRun) {
		run.Probation = proto.CloneOf(p)
		run.Stdout = a.run.GetStdout()
		run.Stderr = a.run.GetStderr()
		run.Spent = run.GetProcess()
		run.Process = nil
		run.Boot = a.boot
		run.Result.Reason = onProbation
		run.Reported = false
		a.announce()
	})
	a.process.release(true)
	a.process = nil
}

func (a *attempt) undoJob() job.Accepted {
	j := a.job
	j.Work = &jobv1.Work{What: &jobv1.Work_Script{Script: j.Work.GetUndo().GetScript()}, Parameters: j.Work.GetParameters()}
	return j
}

// undo runs the undo script, which no cancellation ends, and says how the run has failed.
func (a *attempt) undo(ctx context.Context, failure string) *jobv1.Result {
	work := a.job
	journal := a.journal
	a.job = a.undoJob()
	a.journal = ""
	a.stop = nil
	a.run.Stop = nil
	defer func() {
		a.job = work
		a.journal = journal
		a.orderly = false
	}()
	end := a.interrupted("it did not come to its end in several tries")
	for a.orderly = false; !a.orderly; {
		p := a.run.GetProbation()
		if a.run.GetProcess() == nil || a.run.GetBoot() != a.boot {
			p.Tries++
			if p.GetTries() > probation.MaxRestarts {
				break
			}
			a.enter(p)
		}
		if end = a.work(ctx); end == nil {
			return nil
		}
		a.run.Process = nil
		// After an interruption the machine is probably going down, and the next node tries again.
		if !a.orderly && !retry.Pause(ctx, a.grace) {
			return nil
		}
	}
	if end.GetState() == done {
		return outcome(failed, "", "undone: the machine %s", failure)
	}
	return outcome(failed, "check the machine on site, or with warren shell "+a.cfg.Name(), "the machine %s, and its undo script failed: %s", failure, end.GetReason())
}
