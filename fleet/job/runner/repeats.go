package runner

import (
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

// countWithin is how soon a run has to follow the one before to be counted. A daily count would
// shorten nothing of a job that runs once a day.
const countWithin = 20 * time.Hour

// auditOrCount is audit, but only counts a run of a recurring job that ends like the one before.
func (r *Runner) auditOrCount(e *entry, run *jobv1.LedgerRun) {
	res := run.GetResult()
	note := run.GetNote()
	if !note.GetRecurring() {
		r.audit(run)
		return
	}

	if over(run) && res.GetStarted() == 0 { // it was missed or refused, and is not counted as a run
		note.Routine = e.GetRepeats() != nil
		r.noteRepeats(e)
		r.audit(run)
		return
	}

	last := e.GetRepeats().GetLast()
	if !note.GetOpened() && last.GetVersion() == res.GetVersion() {
		note.Routine = true
		note.Deferred = time.UnixMilli(res.GetStarted()).Sub(time.UnixMilli(last.GetStarted())).Abs() < countWithin
	}
	if !over(run) {
		r.audit(run)
		return
	}

	unchanged := note.GetDeferred() && sameOutcome(res, last) && len(res.GetChanges()) == 0
	if !unchanged || !sameDay(res.GetEnded(), last.GetEnded()) {
		r.noteRepeats(e)
	}
	if note.GetDeferred() && !unchanged { // the audit log gets its beginning after all
		note.Deferred = false
		note.Opened = false
	}
	r.audit(run)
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

// rememberRun keeps what the next run is compared with.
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

// advanceRepeats notes the counted runs once their day or their version of the job is over.
func (r *Runner) advanceRepeats(e *entry, p *pass) {
	if e.GetRepeats().GetCount() == 0 {
		return
	}
	last := e.GetRepeats().GetLast()
	stillCurrent := last.GetVersion() == e.GetVersion() && e.GetCancelled() < e.GetVersion()
	if stillCurrent && sameDay(last.GetEnded(), p.now.UnixMilli()) {
		p.again(lookAgain)
		return
	}

	r.noteRepeats(e)
	r.commit(e)
}

// noteRepeats tells the audit log of the counted runs, under the session of the last one.
func (r *Runner) noteRepeats(e *entry) {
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
