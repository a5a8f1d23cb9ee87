package runner

import (
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

// A job that recurs every few minutes would flood the audit log. So runs that end like the run
// before are only counted, in the field Repeats of the job's entry, and logged as one note a day.
// Each run has an audit note with three flags: Opened (its start has been handled), Routine (it
// repeats an earlier run) and Deferred (it is logged only if it ends differently).

// countWithin is how soon a run has to follow the previous run to be counted, since counting would
// save nothing for a job that runs once a day.
const countWithin = 20 * time.Hour

// auditOrCount writes the start or the end of a run to the audit log, or counts the run as a
// repeat. auditRun is called in both cases; it keeps a deferred note out of the log.
func (r *Runner) auditOrCount(e *entry, run *jobv1.LedgerRun) {
	res := run.GetResult()
	note := run.GetNote()
	if !note.GetRecurring() {
		r.auditRun(run)
		return
	}

	if isOver(run) && res.GetStarted() == 0 { // it was missed or refused, and is not counted as a run
		note.Routine = e.GetRepeats() != nil
		r.auditRepeats(e)
		r.auditRun(run)
		return
	}

	// At its start, defer a run that closely follows a run of the same version.
	last := e.GetRepeats().GetLast()
	if !note.GetOpened() && last.GetVersion() == res.GetVersion() {
		note.Routine = true
		note.Deferred = time.UnixMilli(res.GetStarted()).Sub(time.UnixMilli(last.GetStarted())).Abs() < countWithin
	}
	if !isOver(run) {
		r.auditRun(run)
		return
	}

	// At its end, first log the count so far if the outcome differs or a new day has begun.
	unchanged := note.GetDeferred() && sameOutcome(res, last) && len(res.GetChanges()) == 0
	if !unchanged || !sameDay(res.GetEnded(), last.GetEnded()) {
		r.auditRepeats(e)
	}
	if note.GetDeferred() && !unchanged { // the run's start has to be audited after all
		note.Deferred = false
		note.Opened = false
	}
	r.auditRun(run)
	e.rememberRun(res, note, unchanged)
}

func sameOutcome(a, b *jobv1.Result) bool {
	return a.GetState() == b.GetState() && a.GetExit() == b.GetExit() && a.GetReason() == b.GetReason()
}

// sameDay compares two times in Unix milliseconds, by UTC.
func sameDay(a, b int64) bool {
	const day = 24 * 60 * 60 * 1000
	return a/day == b/day
}

// rememberRun stores the outcome with which the next run is compared.
func (e *entry) rememberRun(res *jobv1.Result, note *jobv1.LedgerNote, counted bool) {
	repeats := &jobv1.LedgerRepeats{Note: note, Count: e.GetRepeats().GetCount(), Since: e.GetRepeats().GetSince(), Last: &jobv1.Result{
		Job: res.GetJob(), Version: res.GetVersion(), Run: res.GetRun(), Polled: res.GetPolled(),
		State: res.GetState(), Exit: res.Exit, Reason: res.GetReason(), Started: res.GetStarted(), Ended: res.GetEnded(),
	}}
	if repeats.GetCount() == 0 {
		repeats.Since = res.GetStarted()
	}
	if counted {
		repeats.Count++
	}
	e.Repeats = repeats
}

// advanceRepeats audits the counted runs once their day or their version of the job is over.
func (r *Runner) advanceRepeats(e *entry, p *pass) {
	if e.GetRepeats().GetCount() == 0 {
		return
	}
	last := e.GetRepeats().GetLast()
	stillCurrent := last.GetVersion() == e.GetVersion() && e.GetCancelled() < e.GetVersion()
	if stillCurrent && sameDay(last.GetEnded(), p.now.UnixMilli()) {
		p.wakeWithin(maxSleep)
		return
	}

	r.auditRepeats(e)
	r.commitEntry(e)
}

// auditRepeats writes the counted runs to the audit log, under the session of the last run.
func (r *Runner) auditRepeats(e *entry) {
	repeats := e.GetRepeats()
	if repeats.GetCount() == 0 {
		return
	}

	last := &jobv1.LedgerRun{Result: repeats.GetLast(), Note: repeats.GetNote()}
	note := newNote(Noted, last, time.UnixMilli(repeats.GetLast().GetEnded()), repeats.GetNote().GetWhat())
	note.Unlogged = false
	note.Repeats = proto.CloneOf(repeats)
	r.cfg.Note(note)
	repeats.Count = 0
}
