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
	// linger is how long the output of a direct job stays for a follower that has
	// lost its connection.
	linger = 2 * time.Minute
	// keptRuns is how many finished runs of a job can still be asked for.
	keptRuns = 4
)

// entry is one job of the ledger. Runner.mu guards it.
type entry struct {
	*jobv1.LedgerJob
	// header is the assignment's, and zero without one.
	header job.Header
	// written is the assignment that the file has.
	written *jobv1.Assignment
	live    map[key]*live
	check   check
}

// key names a run of a job.
type key struct {
	version uint32
	run     uint64
}

func keyOf(run *jobv1.LedgerRun) key {
	return key{run.GetResult().GetVersion(), run.GetResult().GetRun()}
}

func over(run *jobv1.LedgerRun) bool { return job.Over(run.GetResult().GetState()) }

// live is what a run has in this process.
type live struct {
	// stop is nil unless a goroutine watches the run.
	stop      chan *jobv1.Result
	output    *spool
	followers int
	// readers are the followers that get the output.
	readers atomic.Int32
	// delivered tells that a follower was sent all of the output.
	delivered bool
}

func (e *entry) find(k key) *jobv1.LedgerRun {
	if i := slices.IndexFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return keyOf(run) == k }); i >= 0 {
		return e.GetRuns()[i]
	}
	return nil
}

func (e *entry) liveOf(k key) *live {
	if e.live == nil {
		e.live = map[key]*live{}
	}
	if e.live[k] == nil {
		e.live[k] = &live{}
	}
	return e.live[k]
}

func (e *entry) assignmentOf(run *jobv1.LedgerRun) *jobv1.Assignment {
	return cmp.Or(run.GetAssignment(), e.GetAssignment())
}

// hold replaces the assignment. Runs that have begun keep theirs.
func (e *entry) hold(a *jobv1.Assignment) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() == running {
			run.Assignment = e.assignmentOf(run)
		}
	}
	e.Assignment = a
	e.header = job.Header{}
}

// open reads the header of the assignment.
func (e *entry) open() {
	e.header = job.Header{}
	if e.GetAssignment() != nil {
		if h, err := job.OpenManifest(e.GetAssignment().GetManifest()); err == nil {
			e.header = h
		}
	}
}

func (e *entry) has(state jobv1.State) bool {
	return slices.ContainsFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return run.GetResult().GetState() == state })
}

// past tells whether nothing of the job is left to run, report or show.
func (e *entry) past() bool {
	return e.GetAssignment() == nil && len(e.GetBooks()) == 0 && len(e.live) == 0 && e.check.cancel == nil && e.GetRepeats().GetCount() == 0 &&
		!slices.ContainsFunc(e.GetRuns(), func(run *jobv1.LedgerRun) bool { return !over(run) || !run.GetReported() })
}

// single tells whether all that was signed with this id ends with its expiry.
func (e *entry) single() bool {
	return e.GetVersion() == 1 && e.GetCancelled() <= 1 && e.GetExpires() != 0
}

// use makes sure that a run's number is not accepted again.
func (e *entry) use(run *jobv1.LedgerRun) {
	if k := keyOf(run); k.version == e.GetVersion() {
		e.Next = max(e.GetNext(), k.run+1)
	}
}

// finish ends a run in the ledger.
func (e *entry) finish(run *jobv1.LedgerRun, end *jobv1.Result, now time.Time) {
	e.use(run)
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

// stop ends a run, or has its watcher do so.
func (e *entry) stop(run *jobv1.LedgerRun, why *jobv1.Result, now time.Time) {
	switch {
	case over(run) || run.GetStop() != nil:
	case run.GetBoot() == "":
		e.finish(run, why, now)
	default:
		run.Stop = why
		if l := e.live[keyOf(run)]; l != nil && l.stop != nil {
			l.stop <- why // it has room for the one
		}
	}
}

// trim lets go of what is no longer needed, and tells whether more will follow.
func (e *entry) trim(now time.Time, ended bool) (again bool) {
	if !e.has(scheduled) && !e.has(running) && (!e.header.SelfTimed() || ended) {
		e.hold(nil)
	}
	maps.DeleteFunc(e.live, func(k key, l *live) bool { return l.followers == 0 && e.find(k) == nil }) // withdrawn
	kept := 0
	for i, run := range slices.Backward(e.GetRuns()) {
		if !over(run) || !run.GetReported() {
			continue
		}
		res := run.GetResult()
		l := e.live[keyOf(run)]
		recent := res.GetManifest() != nil && now.Sub(time.UnixMilli(res.GetEnded())).Abs() < linger
		if l != nil && l.delivered && l.followers == 0 { // the excerpt will do
			l.output.close()
			l.output = nil
		}
		if recent || l != nil && (l.followers > 0 || l.stop != nil) {
			again = true
			continue
		}
		if l != nil {
			l.output.close()
			delete(e.live, keyOf(run))
		}
		run.Stdout = nil
		run.Stderr = nil
		res.Changes = nil
		res.Manifest = nil
		res.Summary = ""
		if kept++; kept > keptRuns && !e.isFurthest(keyOf(run)) {
			e.Runs = slices.Delete(e.Runs, i, i+1)
		}
	}
	return again
}
