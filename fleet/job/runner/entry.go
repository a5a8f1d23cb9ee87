package runner

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

const (
	// linger is how long the output of a direct job (one that its author's node hands out) is kept
	// for a follower (a client that streams the run) that has lost its connection.
	linger = 2 * time.Minute
	// keptRuns is how many finished runs of a job can still be queried.
	keptRuns = 4
)

// entry is one job in the ledger, this machine's record of jobs and their runs. Its assignment is
// the signed job as it was sent to this machine, and is kept only while runs may start. Runner.mu
// guards the entry.
type entry struct {
	*jobv1.LedgerJob
	// header is the decoded manifest of the assignment, or zero if there is no assignment.
	header job.Header
	// written is the assignment that was last written to the ledger's file.
	written *jobv1.Assignment
	live    map[runKey]*liveRun
	check   check
}

// runKey names a run of a job.
type runKey struct {
	version uint32
	run     uint64
}

func keyOf(run *jobv1.LedgerRun) runKey {
	return runKey{run.GetResult().GetVersion(), run.GetResult().GetRun()}
}

func isOver(run *jobv1.LedgerRun) bool { return job.Over(run.GetResult().GetState()) }

// liveRun is the part of a run's state that exists only in memory.
type liveRun struct {
	// stop is nil unless a goroutine supervises the run.
	stop      chan *jobv1.Result
	output    *spool
	followers int
	// readers counts the followers that receive the output.
	readers atomic.Int32
	// delivered is true once a follower has been sent all of the output.
	delivered bool
}

func (e *entry) findRun(k runKey) *jobv1.LedgerRun {
	if i := slices.IndexFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return keyOf(run) == k }); i >= 0 {
		return e.GetRuns()[i]
	}
	return nil
}

// liveOf returns the in-memory state of a run, and creates it if necessary.
func (e *entry) liveOf(k runKey) *liveRun {
	if e.live == nil {
		e.live = map[runKey]*liveRun{}
	}
	if e.live[k] == nil {
		e.live[k] = &liveRun{}
	}
	return e.live[k]
}

func (e *entry) assignmentOf(run *jobv1.LedgerRun) *jobv1.Assignment {
	return cmp.Or(run.GetAssignment(), e.GetAssignment())
}

// setAssignment replaces the job's assignment. Runs that have started keep the old one.
func (e *entry) setAssignment(a *jobv1.Assignment) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() == running {
			run.Assignment = e.assignmentOf(run)
		}
	}

	e.Assignment = a
	e.header = job.Header{}
}

// decodeHeader sets header from the assignment.
func (e *entry) decodeHeader() {
	e.header = job.Header{}
	if e.GetAssignment() != nil {
		if h, err := job.OpenManifest(e.GetAssignment().GetManifest()); err == nil {
			e.header = h
		}
	}
}

func (e *entry) hasRunInState(state jobv1.State) bool {
	return slices.ContainsFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return run.GetResult().GetState() == state })
}

// isFinished reports whether nothing of the job is left to run, report or show.
func (e *entry) isFinished() bool {
	hasDeviceSetWork := len(e.GetBooks()) > 0 // runs on sensors or virtual machines
	canRun := e.GetAssignment() != nil || hasDeviceSetWork
	isInUse := len(e.live) > 0 || e.check.cancel != nil
	hasUnauditedRuns := e.GetRepeats().GetCount() != 0
	if canRun || isInUse || hasUnauditedRuns {
		return false
	}
	return !slices.ContainsFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return !isOver(run) || !run.GetReported() })
}

// endsWithExpiry reports whether the job has a single version that expires, so that nothing signed
// with its ID is valid afterwards.
func (e *entry) endsWithExpiry() bool {
	return e.GetVersion() == 1 && e.GetCancelled() <= 1 && e.GetExpires() != 0
}

// useRunNumber makes sure that a run's number is not accepted again.
func (e *entry) useRunNumber(run *jobv1.LedgerRun) {
	if k := keyOf(run); k.version == e.GetVersion() {
		e.Next = max(e.GetNext(), k.run+1)
	}
}

// finishRun sets the final state of a run.
func (e *entry) finishRun(run *jobv1.LedgerRun, end *jobv1.Result, now time.Time) {
	e.useRunNumber(run)

	res := run.GetResult()
	res.State = end.GetState()
	res.Exit = end.Exit
	res.Reason = end.GetReason()
	res.Hint = end.GetHint()
	res.Ended = now.UnixMilli()
	res.Due = 0

	run.Assignment = nil
	run.Process = nil
	run.Stop = nil
	run.Probation = nil
	run.Boot = ""
	run.Reported = false
}

// stopRun ends a run or, if an attempt has begun, asks its supervising goroutine to end it.
func (e *entry) stopRun(run *jobv1.LedgerRun, outcome *jobv1.Result, now time.Time) {
	switch {
	case isOver(run) || run.GetStop() != nil:
		return
	case run.GetBoot() == "": // a run has a boot ID only during an attempt
		e.finishRun(run, outcome, now)
	default:
		run.Stop = outcome
		if live := e.live[keyOf(run)]; live != nil && live.stop != nil {
			live.stop <- outcome // never blocks, since it is buffered and a run is stopped only once
		}
	}
}

// releaseUnneeded drops the assignment, output and old runs that are no longer needed. It reports
// whether it has to be called again later.
func (e *entry) releaseUnneeded(now time.Time, jobEnded bool) (callAgain bool) {
	// This machine starts the runs of a self-timed job itself, so it needs the assignment between
	// runs too.
	hasOpenRun := e.hasRunInState(scheduled) || e.hasRunInState(running)
	if !hasOpenRun && (!e.header.SelfTimed() || jobEnded) {
		e.setAssignment(nil)
	}
	maps.DeleteFunc(e.live, func(k runKey, live *liveRun) bool { return live.followers == 0 && e.findRun(k) == nil }) // of withdrawn runs

	// Trim the runs that are over and reported, newest first.
	kept := 0
	for i, run := range slices.Backward(e.GetRuns()) {
		if !isOver(run) || !run.GetReported() {
			continue
		}

		res := run.GetResult()
		live := e.live[keyOf(run)]
		// Only the results of a direct job carry its manifest.
		isDirect := res.GetManifest() != nil
		isLingering := isDirect && now.Sub(time.UnixMilli(res.GetEnded())).Abs() < linger
		if live != nil && live.delivered && live.followers == 0 { // the excerpt in the ledger is enough
			live.output.close()
			live.output = nil
		}
		isInUse := live != nil && (live.followers > 0 || live.stop != nil)
		if isLingering || isInUse {
			callAgain = true
			continue
		}

		if live != nil {
			live.output.close()
			delete(e.live, keyOf(run))
		}
		run.Stdout = nil
		run.Stderr = nil
		res.Changes = nil
		res.Manifest = nil
		res.Summary = ""

		kept++
		if kept > keptRuns && !e.isHighestRun(keyOf(run)) {
			e.Runs = slices.Delete(e.Runs, i, i+1)
		}
	}
	return callAgain
}
