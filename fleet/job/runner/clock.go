package runner

import (
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// This file keeps job schedules working when a clock is wrong or has been set back. A scheduled run
// is numbered by its wall-clock minute, and a job's entry refuses numbers below its field Next, so
// a clock that was ahead could block the job. The second source of time is Plan().Signed, the time
// of the newest entry in the trust log (the mesh's signed history). This machine starts the runs of
// a self-timed job by its own clock; a controller submits each run of a staged job.

// maxLead is how many minutes the number of a run may be ahead of this machine's clock. It exceeds
// the difference between any two time zones.
const maxLead = 48 * 60

// isFarAhead reports whether a run's number can only come from a clock that is ahead of this
// machine's.
func isFarAhead(number uint64, now time.Time) bool { return number > job.Minute(now.UTC())+maxLead }

// numberedTooEarly returns the refusal of a run that isFarAhead. Accepting the run would use up all
// lower numbers.
func numberedTooEarly(now time.Time) *jobv1.Result {
	return newOutcome(denied, "set the clock that is wrong", "the machine's clock shows %s, and the controller's is days later", now.UTC().Format(time.DateOnly))
}

// hasExpired reports whether a job has expired by this machine's clock, or by the time of the trust
// log. The log counts only if the job's creation time also shows that this clock is behind, so a
// single signer whose clock was ahead cannot stop jobs.
func (r *Runner) hasExpired(h job.Header, now time.Time) bool {
	isClockBehind := now.Add(maxLateness).UnixMilli() < h.GetCreated()
	return h.Expired(now) || (isClockBehind && h.Expired(r.cfg.Plan().Signed))
}

// isDormant reports whether the clock and the trust log disagree about whether a stored job has
// expired. A dormant job starts nothing, but is kept in case the later time was wrong. If the
// runner sees the expiry pass, it needs no confirmation from the log.
func (r *Runner) isDormant(e *entry, now time.Time) bool {
	// Only a job with an expiry and with runs still to start can be dormant. A direct job, which
	// controllers do not store, never is.
	waits := e.header.Manifest != nil && (e.header.SelfTimed() || e.hasRunInState(scheduled))
	if !waits || e.header.GetDirect() || e.header.GetExpires() == 0 {
		return false
	}

	trustLogTime := r.cfg.Plan().Signed
	return !trustLogTime.IsZero() && e.header.Expired(trustLogTime) != e.header.Expired(now.Add(-maxLateness))
}

// hasEnded reports whether a job has expired for good.
func (r *Runner) hasEnded(e *entry, now time.Time) bool {
	return e.header.Expired(now) && !r.isDormant(e, now)
}

// clockWentBack reports whether the job was last accepted or run at a time later than now.
func (e *entry) clockWentBack(now time.Time) bool {
	isLater := func(at int64) bool { return time.UnixMilli(at).Sub(now) > maxLateness }
	runs := e.GetRuns()
	if len(runs) > 0 && isLater(runs[len(runs)-1].GetResult().GetEnded()) {
		return true
	}

	usedFutureNumber := e.GetNext() > 0 && isFarAhead(e.GetNext()-1, now)
	return usedFutureNumber || (e.header.SelfTimed() && slices.ContainsFunc(e.GetAccepted(), isLater))
}

// rewindSchedule lowers the next run number of a self-timed job after the clock was set back. It
// does nothing if the clock is earlier than both the job and the trust log, as after an empty
// battery.
func (r *Runner) rewindSchedule(e *entry, now time.Time) {
	if !e.clockWentBack(now) {
		return
	}
	if now.UnixMilli() < e.GetCreated() && now.Before(r.cfg.Plan().Signed) {
		return
	}

	// Continue from the next minute, but skip the runs that have already started.
	e.Next = min(e.GetNext(), job.Minute(e.inJobZone(now))+1)
	for {
		number := e.header.Schedule.Next(max(e.GetNext(), 1) - 1)
		if !e.hasStarted(number) {
			return
		}
		e.Next = number + 1
	}
}

// rewindTo lets a staged job accept the current run's number after the clock was set back.
func (e *entry) rewindTo(number uint64, now time.Time) {
	if e.clockWentBack(now) && number+maxLead >= job.Minute(now.UTC()) {
		e.Next = min(e.GetNext(), number)
	}
}

// hasStarted reports whether the ledger still has the run, and the run was started.
func (e *entry) hasStarted(number uint64) bool {
	return e.findRun(runKey{e.GetVersion(), number}).GetResult().GetAttempt() > 0
}

// isHighestRun reports whether no run has a higher number than k. That run is kept, so that it is
// not repeated when a clock that was behind is corrected.
func (e *entry) isHighestRun(k runKey) bool {
	isHigher := func(run *jobv1.LedgerRun) bool { return keyOf(run).version == k.version && keyOf(run).run > k.run }
	return k.version == e.GetVersion() && !slices.ContainsFunc(e.GetRuns(), isHigher)
}
