package runner

import (
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// maxLead is how many minutes the number of a run may be ahead of this machine's clock. It is more
// than any two time zones differ.
const maxLead = 48 * 60

// isFarAhead tells that only a clock which is ahead of this one can have numbered a run of a schedule.
func isFarAhead(number uint64, now time.Time) bool { return number > job.Minute(now.UTC())+maxLead }

// numberedTooEarly refuses a run that isFarAhead, which would use up all numbers before it.
func numberedTooEarly(now time.Time) *jobv1.Result {
	return outcome(denied, "set the clock that is wrong", "the machine's clock shows %s, and the controller's is days later", now.UTC().Format(time.DateOnly))
}

// hasExpired also goes by the trust log's time, where the author's clock says too that this machine's
// is behind. One signer whose clock was ahead thus stops no jobs.
func (r *Runner) hasExpired(h job.Header, now time.Time) bool {
	return h.Expired(now) || now.Add(lateness).UnixMilli() < h.GetCreated() && h.Expired(r.cfg.Plan().Signed)
}

// isDormant tells that a stored job has expired by only one of the clock and the trust log. It then
// starts nothing, but is kept in case that time was wrong. An expiry that the runner sees pass needs no log.
func (r *Runner) isDormant(e *entry, now time.Time) bool {
	waits := e.header.Manifest != nil && (e.header.SelfTimed() || e.has(scheduled))
	if !waits || e.header.GetDirect() || e.header.GetExpires() == 0 {
		return false
	}
	signed := r.cfg.Plan().Signed
	return !signed.IsZero() && e.header.Expired(signed) != e.header.Expired(now.Add(-lateness))
}

// hasEnded tells that a job has expired for good.
func (r *Runner) hasEnded(e *entry, now time.Time) bool {
	return e.header.Expired(now) && !r.isDormant(e, now)
}

// clockWentBack tells that the job was last accepted or run at a later time than now.
func (e *entry) clockWentBack(now time.Time) bool {
	isLater := func(at int64) bool { return time.UnixMilli(at).Sub(now) > lateness }
	runs := e.GetRuns()
	if len(runs) > 0 && isLater(runs[len(runs)-1].GetResult().GetEnded()) {
		return true
	}
	return e.GetNext() > 0 && isFarAhead(e.GetNext()-1, now) || e.header.SelfTimed() && slices.ContainsFunc(e.GetAccepted(), isLater)
}

// rewind lets a self-timed job go on by a clock that was set back, unless that clock is before both
// the job and the trust log, as after an empty battery.
func (r *Runner) rewind(e *entry, now time.Time) {
	if !e.clockWentBack(now) || now.UnixMilli() < e.GetCreated() && now.Before(r.cfg.Plan().Signed) {
		return
	}
	e.Next = min(e.GetNext(), job.Minute(e.local(now))+1)
	for {
		number := e.header.Schedule.Next(max(e.GetNext(), 1) - 1)
		if !e.hasStarted(number) {
			return
		}
		e.Next = number + 1
	}
}

// rewindTo lets a staged job go on with a current run after the clock was set back.
func (e *entry) rewindTo(number uint64, now time.Time) {
	if e.clockWentBack(now) && number+maxLead >= job.Minute(now.UTC()) {
		e.Next = min(e.GetNext(), number)
	}
}

// hasStarted tells whether a run that the ledger still has was started.
func (e *entry) hasStarted(number uint64) bool {
	return e.find(key{e.GetVersion(), number}).GetResult().GetAttempt() > 0
}

// isFurthest tells that no run has a higher number. That run is kept, so that it is not repeated
// when a clock that was behind is corrected.
func (e *entry) isFurthest(k key) bool {
	isHigher := func(run *jobv1.LedgerRun) bool { return keyOf(run).version == k.version && keyOf(run).run > k.run }
	return k.version == e.GetVersion() && !slices.ContainsFunc(e.GetRuns(), isHigher)
}
