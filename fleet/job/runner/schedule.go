package runner

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// This file is the scheduler, which starts the runs in the ledger (this machine's record of jobs)
// when they are due. A run has one attempt, and more if it is retried; its field Boot is set only
// during an attempt. This machine creates the runs of a self-timed job itself: they are numbered by
// their scheduled minute, and the entry's Next is the lowest unused number. A remediation is a job
// that an alert triggers.

const (
	// maxLateness is how long after its due time a run still counts as on time.
	maxLateness = 5 * time.Minute
	// maxSleep limits each wait, since setting the clock wakes no timer.
	maxSleep = time.Minute
)

// pass is one round of the scheduler over all jobs. It collects the time until the next round.
type pass struct {
	now     time.Time
	wait    time.Duration
	pending bool // another round is needed
}

// wakeWithin asks for another pass after at most the given time.
func (p *pass) wakeWithin(after time.Duration) {
	p.wait = min(p.wait, after)
	p.pending = true
}

// advanceJobs starts the runs that are due. If pending is true, it has to be called again after
// wait.
func (r *Runner) advanceJobs(ctx context.Context, workers *sync.WaitGroup) (wait time.Duration, pending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return 0, false // runs that were left for a restarted node are not picked up again
	}

	p := &pass{now: r.now(), wait: maxSleep}
	recheck := r.recheck.Swap(false)
	for _, e := range r.ledger.entries {
		if recheck {
			r.stopRevokedRuns(e, p.now)
		}
		r.advanceRepeats(e, p)

		// A dormant job may have expired, but the clock is in doubt. It is kept and starts nothing.
		dormant := r.isDormant(e, p.now)
		if e.releaseUnneeded(p.now, r.hasEnded(e, p.now)) || dormant {
			p.wakeWithin(maxSleep)
		}
		switch {
		case e.header.GetTerms().GetCheck() != nil && !dormant:
			r.advanceCheck(ctx, workers, e, p)
		case e.header.SelfTimed() && !dormant:
			r.advanceRecurring(e, p)
		case e.check.latest != nil || e.GetChecked() != nil: // a monitoring check that has expired
			e.Checked = nil
			e.check.reset()
			r.publishChecks()
		}

		// Begin the attempts that are due, and give each attempt a supervising goroutine.
		for _, run := range e.GetRuns() {
			postponed := dormant && run.GetResult().GetState() == scheduled
			if !isOver(run) && run.GetBoot() == "" && !postponed {
				r.advanceWaiting(e, run, p)
			}
			// An attempt has a stop channel only while a goroutine supervises it. A stop that was
			// requested earlier is passed on to the new goroutine.
			if k := keyOf(run); run.GetBoot() != "" && e.liveOf(k).stop == nil {
				stop := make(chan *jobv1.Result, 1)
				e.live[k].stop = stop
				if run.GetStop() != nil {
					stop <- run.GetStop()
				}
				workers.Go(func() { r.superviseAttempt(ctx, e, k, stop) })
			}
		}
	}

	if r.ledger.stale && r.ledger.flush() != nil {
		p.wakeWithin(maxSleep)
	}
	return p.wait, p.pending
}

// stopRevokedRuns ends the running runs whose author has lost the right to run them. A run that has
// not started is refused when it is due.
func (r *Runner) stopRevokedRuns(e *entry, now time.Time) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() != running || run.GetStop() != nil {
			continue
		}

		var err error
		if p := run.GetResult().GetPolled(); p != nil { // the run is on a device without an agent
			err = r.cfg.Plan().AuthoriseOn(run.GetNote().GetAuthor(), p.GetDevice())
		} else {
			err = r.cfg.Plan().Authorise(run.GetNote().GetAuthor(), run.GetNote().GetUser())
		}
		if err != nil {
			e.stopRun(run, newOutcome(denied, "warren policy show", "ended, because its author's right was revoked: %v", err), now)
			r.commitEntry(e)
		}
	}

	// A monitoring check has no runs in the ledger, so it is ended separately.
	if e.check.cancel != nil && r.cfg.Plan().Authorise(e.GetAuthor(), e.header.GetUser()) != nil {
		e.check.cancel()
	}
}

// advanceWaiting starts a run that is scheduled, or its next attempt, when it is due.
func (r *Runner) advanceWaiting(e *entry, run *jobv1.LedgerRun, p *pass) {
	res := run.GetResult()
	late := p.now.Sub(time.UnixMilli(res.GetDue()))
	if res.GetState() == running { // it waits for a retry
		if late < 0 {
			p.wakeWithin(-late)
		} else {
			r.beginAttempt(e, run, p.now)
		}
		return
	}

	// The run has not started yet. A late run may still start if the job runs once in a time
	// window, or is meant to catch up when the machine is online.
	schedule := e.header.GetTerms().GetSchedule()
	start := e.earliestStart(run, p.now)
	waitsForWindow := schedule.GetWindow() != "" && !e.header.Schedule.Recurs()
	mayStillRun := late <= maxLateness || waitsForWindow || schedule.GetWhenOnline()
	var end *jobv1.Result
	switch {
	case e.header.Manifest == nil:
		// The signed job is no longer in the ledger.
		end = lostRecordResult()
	case e.header.Expired(p.now):
		end = expiredResult()
	case start.After(p.now) && mayStillRun, e.hasRunInState(running): // runs of one job never overlap
		res.Due = start.UnixMilli()
		if start.After(p.now) {
			p.wakeWithin(start.Sub(p.now))
		} else {
			p.wakeWithin(maxSleep) // keeps Due current, so that the run does not count as missed
		}
		return
	case !mayStillRun:
		end = missedResult()
	default:
		r.beginAttempt(e, run, p.now)
		return
	}

	e.finishRun(run, end, p.now)
	r.commitEntry(e)
}

// advanceRecurring starts the latest run of a self-timed job that is due, and skips earlier runs.
func (r *Runner) advanceRecurring(e *entry, p *pass) {
	if e.hasRunInState(running) {
		return
	}

	r.rewindSchedule(e, p.now)
	s := e.header.Schedule
	local := e.inJobZone(p.now)
	number := s.Latest(max(e.GetNext(), 1)-1, job.Minute(local))
	if number == 0 { // no run is due yet
		if due := e.selfTimedState(p.now).GetDue(); due != 0 {
			p.wakeWithin(time.UnixMilli(due).Sub(p.now))
		}
		return
	}
	if e.hasStarted(number) { // before the clock was set back
		e.Next = number + 1
		p.wakeWithin(0)
		return
	}

	// Wait for the job's time window, unless the run has already been missed.
	intended := s.Start(number, job.When(number, local.Location()))
	isMissed := p.now.Sub(intended) > maxLateness && !e.header.GetTerms().GetSchedule().GetWhenOnline()
	if start := s.Start(number, local); start.After(p.now) && !isMissed {
		p.wakeWithin(start.Sub(p.now))
		return
	}

	// Signatures and policy are checked again before every run.
	j, err := r.cfg.Plan().Accept(e.GetAssignment())
	if runs := e.GetRuns(); err != nil && len(runs) > 0 && runs[len(runs)-1].GetResult().GetReason() == err.Error() {
		e.Next = number + 1 // the same refusal was already reported
		p.wakeWithin(0)
		return
	}

	e.Runs = slices.DeleteFunc(e.Runs, func(run *jobv1.LedgerRun) bool { return keyOf(run) == runKey{e.GetVersion(), number} }) // missed under a wrong clock
	run := e.addRun(j, number, r.cfg.Key.ID())
	switch {
	case err != nil:
		e.finishRun(run, refusalResult(err), p.now)
	case isMissed:
		e.finishRun(run, missedResult(), p.now)
	default:
		r.beginAttempt(e, run, p.now)
		return
	}
	r.commitEntry(e)
}

// beginAttempt claims the next attempt of a run, and syncs the ledger.
func (r *Runner) beginAttempt(e *entry, run *jobv1.LedgerRun, now time.Time) {
	r.claimAttempt(e, run, now)
	if err := r.ledger.writeEntry(e, withSync); err != nil {
		e.finishRun(run, r.unrecordedResult(err), now)
	}
	r.notifyWaiters()
}

// claimAttempt marks a run as running, so that it starts as soon as that is on disk. It denies a
// remediation that has reached its limit instead.
func (r *Runner) claimAttempt(e *entry, run *jobv1.LedgerRun, now time.Time) {
	res := run.GetResult()
	if t := e.header.GetTerms().GetTrigger(); res.GetAttempt() == 0 && !tryTrigger(t, &e.Triggered, now) {
		e.finishRun(run, newOutcome(denied, "look into the alert with warren shell "+r.cfg.Name(),
			"the remediation has reached its limit of %d in %s on this machine", t.GetLimit(), triggerPeriod(t)), now)
		return
	}

	e.useRunNumber(run)
	if res.GetAttempt() == 0 {
		res.Started = now.UnixMilli()
	}
	res.State = running
	res.Attempt = res.GetAttempt() + 1
	res.Due = 0
	res.Reason = ""
	res.Hint = ""

	run.Boot = r.boot
	run.Process = nil
	run.Resumed = 0
	run.Reported = false
	run.Sent = false
}

// tryTrigger adds now to the times at which a remediation was started, or returns false if the
// remediation has reached its limit. t is nil for other jobs.
func tryTrigger(t *jobv1.Trigger, times *[]int64, now time.Time) bool {
	if t == nil {
		return true
	}

	for i, at := range *times {
		(*times)[i] = min(at, now.UnixMilli()) // the clock was set back
	}
	*times = slices.DeleteFunc(*times, func(at int64) bool { return now.Sub(time.UnixMilli(at)) >= triggerPeriod(t) })

	if uint64(len(*times)) >= uint64(t.GetLimit()) {
		return false
	}
	*times = append(*times, now.UnixMilli())
	return true
}

func triggerPeriod(t *jobv1.Trigger) time.Duration {
	return time.Duration(t.GetPeriodSeconds()) * time.Second
}

// earliestStart returns the first time, at or after now, at which a scheduled run may start.
func (e *entry) earliestStart(run *jobv1.LedgerRun, now time.Time) time.Time {
	if e.header.GetTerms().GetSchedule() == nil {
		return now
	}
	number := uint64(0)
	if e.header.Schedule.Recurs() {
		number = run.GetResult().GetRun()
	}
	return e.header.Schedule.Start(number, e.inJobZone(now))
}

// selfTimedState returns the state that is reported for a job which this machine starts by itself.
func (e *entry) selfTimedState(now time.Time) *jobv1.Result {
	res := &jobv1.Result{State: scheduled}
	if s := e.header.Schedule; s.Recurs() {
		if next := s.Next(max(e.GetNext(), 1) - 1); next != 0 {
			res.Due = s.Start(next, e.inJobZone(now)).UnixMilli()
		}
	}
	return res
}

// inJobZone returns now in the job's time zone.
func (e *entry) inJobZone(now time.Time) time.Time { return localTime(e.header.Schedule, now) }

func localTime(s job.Schedule, now time.Time) time.Time {
	zone, err := s.Zone(nil)
	if zone == nil || err != nil {
		zone = systemZone()
	}
	return now.In(zone)
}

// systemZone reads the time zone on every call, since time.Local is fixed when the process starts.
func systemZone() *time.Location {
	if _, set := os.LookupEnv("TZ"); !set {
		if data, err := os.ReadFile("/etc/localtime"); err == nil {
			if zone, err := time.LoadLocationFromTZData("Local", data); err == nil {
				return zone
			}
		}
	}
	return time.Local
}
