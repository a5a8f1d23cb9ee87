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

const (
	// lateness is how long after its time a run still counts as on time.
	lateness = 5 * time.Minute
	// lookAgain bounds a wait: a clock that is set wakes no timer.
	lookAgain = time.Minute
)

// pass is one look at all jobs.
type pass struct {
	now     time.Time
	wait    time.Duration
	pending bool
}

func (p *pass) again(after time.Duration) { p.wait, p.pending = min(p.wait, after), true }

// advance starts what is due. It tells how long until it has to look again, if at all.
func (r *Runner) advance(ctx context.Context, workers *sync.WaitGroup) (wait time.Duration, pending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return 0, false // what was left for the next node stays left
	}
	p := &pass{now: r.now(), wait: lookAgain}
	recheck := r.recheck.Swap(false)
	for _, e := range r.ledger.entries {
		if recheck {
			r.revoke(e, p.now)
		}
		r.advanceRepeats(e, p)
		dormant := r.isDormant(e, p.now)
		if e.trim(p.now, r.hasEnded(e, p.now)) || dormant {
			p.again(lookAgain)
		}
		switch {
		case e.header.GetTerms().GetCheck() != nil && !dormant:
			r.advanceCheck(ctx, workers, e, p)
		case e.header.SelfTimed() && !dormant:
			r.advanceRecurring(e, p)
		case e.check.latest != nil || e.GetChecked() != nil: // it has expired
			e.Checked = nil
			e.check.reset()
			r.publishChecks()
		}
		for _, run := range e.GetRuns() {
			postponed := dormant && run.GetResult().GetState() == scheduled
			if !over(run) && run.GetBoot() == "" && !postponed {
				r.advanceWaiting(e, run, p)
			}
			if k := keyOf(run); run.GetBoot() != "" && e.liveOf(k).stop == nil {
				stop := make(chan *jobv1.Result, 1)
				e.live[k].stop = stop
				if run.GetStop() != nil {
					stop <- run.GetStop()
				}
				workers.Go(func() { r.supervise(ctx, e, k, stop) })
			}
		}
	}
	if r.ledger.stale && r.ledger.flush() != nil {
		p.again(lookAgain)
	}
	return p.wait, p.pending
}

// revoke ends what runs by a right that is gone. What has not started is refused
// when its time comes.
func (r *Runner) revoke(e *entry, now time.Time) {
	for _, run := range e.GetRuns() {
		if run.GetResult().GetState() != running || run.GetStop() != nil {
			continue
		}
		var err error
		if p := run.GetResult().GetPolled(); p != nil {
			err = r.cfg.Plan().AuthoriseOn(run.GetNote().GetAuthor(), p.GetDevice())
		} else {
			err = r.cfg.Plan().Authorise(run.GetNote().GetAuthor(), run.GetNote().GetUser())
		}
		if err != nil {
			e.stop(run, outcome(denied, "warren policy show", "ended, because its author's right was revoked: %v", err), now)
			r.commit(e)
		}
	}
	if e.check.cancel != nil && r.cfg.Plan().Authorise(e.GetAuthor(), e.header.GetUser()) != nil {
		e.check.cancel()
	}
}

// advanceWaiting starts a run that is scheduled, or its next attempt, when it is due.
func (r *Runner) advanceWaiting(e *entry, run *jobv1.LedgerRun, p *pass) {
	res := run.GetResult()
	late := p.now.Sub(time.UnixMilli(res.GetDue()))
	if res.GetState() == running {
		if late < 0 {
			p.again(-late)
		} else {
			r.begin(e, run, p.now)
		}
		return
	}
	schedule := e.header.GetTerms().GetSchedule()
	start := e.start(run, p.now)
	waitsForWindow := schedule.GetWindow() != "" && !e.header.Schedule.Recurs()
	var end *jobv1.Result
	switch {
	case e.header.Manifest == nil:
		end = lostRecord()
	case e.header.Expired(p.now):
		end = expired()
	case start.After(p.now) && (late <= lateness || waitsForWindow || schedule.GetWhenOnline()), e.has(running):
		res.Due = start.UnixMilli()
		if start.After(p.now) {
			p.again(start.Sub(p.now))
		} else {
			p.again(lookAgain) // so that the wait does not pass for absence
		}
		return
	case late > lateness && !waitsForWindow && !schedule.GetWhenOnline():
		end = missed()
	default:
		r.begin(e, run, p.now)
		return
	}
	e.finish(run, end, p.now)
	r.commit(e)
}

// advanceRecurring starts the latest run that is due. Those before it are left out.
func (r *Runner) advanceRecurring(e *entry, p *pass) {
	if e.has(running) {
		return
	}
	r.rewind(e, p.now)
	s, local := e.header.Schedule, e.local(p.now)
	number := s.Latest(max(e.GetNext(), 1)-1, job.Minute(local))
	if number == 0 {
		if due := e.standing(p.now).GetDue(); due != 0 {
			p.again(time.UnixMilli(due).Sub(p.now))
		}
		return
	}
	if e.hasStarted(number) { // before the clock was set back
		e.Next = number + 1
		p.again(0)
		return
	}
	intended := s.Start(number, job.When(number, local.Location()))
	isMissed := p.now.Sub(intended) > lateness && !e.header.GetTerms().GetSchedule().GetWhenOnline()
	if start := s.Start(number, local); start.After(p.now) && !isMissed {
		p.again(start.Sub(p.now))
		return
	}
	j, err := r.cfg.Plan().Accept(e.GetAssignment())
	if runs := e.GetRuns(); err != nil && len(runs) > 0 && runs[len(runs)-1].GetResult().GetReason() == err.Error() {
		e.Next = number + 1 // it was said
		p.again(0)
		return
	}
	e.Runs = slices.DeleteFunc(e.Runs, func(run *jobv1.LedgerRun) bool { return keyOf(run) == key{e.GetVersion(), number} }) // missed under a wrong clock
	run := e.add(j, number, r.cfg.Key.ID())
	switch {
	case err != nil:
		e.finish(run, refused(err), p.now)
	case isMissed:
		e.finish(run, missed(), p.now)
	default:
		r.begin(e, run, p.now)
		return
	}
	r.commit(e)
}

// begin claims an attempt, and syncs that.
func (r *Runner) begin(e *entry, run *jobv1.LedgerRun, now time.Time) {
	r.claim(e, run, now)
	if err := r.ledger.write(e, true); err != nil {
		e.finish(run, r.unrecorded(err), now)
	}
	r.announce()
}

// claim makes a run one that starts as soon as that is on disk, unless it is a
// remediation beyond its limit.
func (r *Runner) claim(e *entry, run *jobv1.LedgerRun, now time.Time) {
	res := run.GetResult()
	if t := e.header.GetTerms().GetTrigger(); res.GetAttempt() == 0 && !trigger(t, &e.Triggered, now) {
		e.finish(run, outcome(denied, "look into the alert with warren shell "+r.cfg.Name(),
			"the remediation has reached its limit of %d in %s on this machine", t.GetLimit(), period(t)), now)
		return
	}
	e.use(run)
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

// trigger adds now to the times at which a remediation was started, unless it has reached
// its limit. t is nil for other jobs.
func trigger(t *jobv1.Trigger, times *[]int64, now time.Time) bool {
	if t == nil {
		return true
	}
	for i, at := range *times {
		(*times)[i] = min(at, now.UnixMilli()) // the clock was set back
	}
	*times = slices.DeleteFunc(*times, func(at int64) bool { return now.Sub(time.UnixMilli(at)) >= period(t) })
	if uint64(len(*times)) >= uint64(t.GetLimit()) {
		return false
	}
	*times = append(*times, now.UnixMilli())
	return true
}

func period(t *jobv1.Trigger) time.Duration { return time.Duration(t.GetPeriodSeconds()) * time.Second }

// start is the first time from now on at which a scheduled run may start.
func (e *entry) start(run *jobv1.LedgerRun, now time.Time) time.Time {
	if e.header.GetTerms().GetSchedule() == nil {
		return now
	}
	number := uint64(0)
	if e.header.Schedule.Recurs() {
		number = run.GetResult().GetRun()
	}
	return e.header.Schedule.Start(number, e.local(now))
}

// standing is the answer for a job that this machine starts by itself.
func (e *entry) standing(now time.Time) *jobv1.Result {
	res := &jobv1.Result{State: scheduled}
	if s := e.header.Schedule; s.Recurs() {
		if next := s.Next(max(e.GetNext(), 1) - 1); next != 0 {
			res.Due = s.Start(next, e.local(now)).UnixMilli()
		}
	}
	return res
}

// local is now in the job's time zone.
func (e *entry) local(now time.Time) time.Time { return localTime(e.header.Schedule, now) }

func localTime(s job.Schedule, now time.Time) time.Time {
	zone, err := s.Zone(nil)
	if zone == nil || err != nil {
		zone = ownZone()
	}
	return now.In(zone)
}

// ownZone is read anew, since time.Local stays what it was at the start.
func ownZone() *time.Location {
	if _, set := os.LookupEnv("TZ"); !set {
		if data, err := os.ReadFile("/etc/localtime"); err == nil {
			if zone, err := time.LoadLocationFromTZData("Local", data); err == nil {
				return zone
			}
		}
	}
	return time.Local
}
