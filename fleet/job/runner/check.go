package runner

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/series"
)

const (
	// lineReportInterval is how often a check is reported if only its first line has changed.
	lineReportInterval = time.Hour
	// maxLine limits that line to the length that Nagios reads from a plug-in.
	maxLine = 4 << 10
	// The statuses of a check that has no exit code, as in timeout(1).
	statusTimedOut = 124
	statusNotRun   = 125
)

// check is the state of a monitoring check: a job that repeats at an interval, and whose exit code
// and first line of output become metric samples. It belongs to the job's entry in the ledger, this
// machine's durable record of jobs. Only the last reported result is on disk, as Checked.
type check struct {
	next time.Time
	// cancel ends the run that is under way; nil if there is none.
	cancel context.CancelFunc
	latest *jobv1.Result
}

// reset ends the current run, and forgets the latest result.
func (c *check) reset() {
	if c.cancel != nil {
		c.cancel()
	}
	c.next = time.Time{}
	c.latest = nil
}

// Samples returns the latest results of all checks. It does not block.
func (r *Runner) Samples() []fleet.Sample {
	if samples := r.samples.Load(); samples != nil {
		return *samples
	}
	return nil
}

// Complaints returns the messages of the failing checks, by name. It does not block, and the map
// must not be modified.
func (r *Runner) Complaints() map[string]string {
	if lines := r.complaints.Load(); lines != nil {
		return *lines
	}
	return nil
}

// publishChecks rebuilds the values of Samples and Complaints. If two checks have the same name,
// the higher status counts. r.mu must be held.
func (r *Runner) publishChecks() {
	worst := map[string]*jobv1.Result{}
	for _, e := range r.ledger.entries {
		res := e.check.latest
		name := e.header.GetTerms().GetName()
		if res == nil {
			res = e.GetChecked() // so that an alert outlasts a restart
		}
		hasCheckResult := e.header.GetTerms().GetCheck() != nil && res != nil
		if hasCheckResult && (worst[name] == nil || res.GetExit() > worst[name].GetExit()) {
			worst[name] = res
		}
	}

	var samples []fleet.Sample
	lines := map[string]string{}
	for name, res := range worst {
		if line := failureMessage(res); line != "" {
			lines[name] = line
		}
		samples = append(samples, fleet.Sample{Name: series.CheckStatus, LabelValue: name, Value: float64(res.GetExit())})
		if value, ok := checkValue(string(res.GetStdout())); ok {
			samples = append(samples, fleet.Sample{Name: series.CheckValue, LabelValue: name, Value: value})
		}
	}

	slices.SortStableFunc(samples, func(a, b fleet.Sample) int { return strings.Compare(a.LabelValue, b.LabelValue) })
	r.samples.Store(&samples)
	r.complaints.Store(&lines)
}

// advanceCheck starts a check if it is due and not running. p is the scheduler's current round.
func (r *Runner) advanceCheck(ctx context.Context, workers *sync.WaitGroup, e *entry, p *pass) {
	if e.check.cancel != nil {
		return
	}
	start := e.earliestStart(nil, p.now)
	if wait := max(e.check.next.Sub(p.now), start.Sub(p.now)); wait > 0 {
		p.wakeWithin(wait)
		return
	}

	every := time.Duration(e.header.GetTerms().GetCheck().GetEverySeconds()) * time.Second
	ctx, cancel := context.WithCancel(ctx)
	e.check.next = p.now.Add(every)
	e.check.cancel = cancel

	// The runs of a check are confined to a control group (systemd scope) only when necessary,
	// since one for every run would fill the system's journal. The first run is confined, and so is
	// a run after one that did not end by itself. The result of such a run has a hint.
	assignment := e.GetAssignment()
	confined := e.check.latest == nil || e.check.latest.GetHint() != ""
	workers.Go(func() {
		defer cancel()
		j, res := r.runCheck(ctx, assignment, every, confined)
		if update := r.recordCheck(ctx, e, j, res); update != nil {
			r.enqueueResult(update)
		}
	})
}

// runCheck runs a check once, in its own control group if confined is set. The result always has an
// exit code.
func (r *Runner) runCheck(ctx context.Context, a *jobv1.Assignment, every time.Duration, confined bool) (j job.Accepted, res *jobv1.Result) {
	started := r.now()
	code := int32(statusNotRun)
	defer func() {
		if res.Exit == nil {
			res.Exit = &code
		}
		res.Started = started.UnixMilli()
		res.Ended = r.now().UnixMilli()
		res.Attempt = 1
	}()

	// Signatures and policy are checked again before every run.
	j, err := r.cfg.Plan().Accept(a)
	if err != nil {
		return j, refusalResult(err)
	}
	if refusal := r.admitUser(ctx, j); refusal != nil {
		return j, refusal
	}

	opts := launchOptions{timeout: j.Timeout(), confined: confined}
	if j.GetTerms().GetTimeoutSeconds() == 0 {
		opts.timeout = min(opts.timeout, every)
	}
	if opts.secrets, err = j.Secrets(r.cfg.Key); err != nil {
		return j, refusalResult(err)
	}
	if opts.output, err = newSpool(nil, tailSize); err != nil {
		return j, r.notStartedResult(err)
	}
	defer opts.output.close()

	defer r.removeUnusedScripts()
	program, err := r.prepareProcess(j, opts)
	if err != nil {
		return j, r.notStartedResult(err)
	}
	defer program.release(attemptIsOver)

	program.allowStart()
	watched := r.watchProcess(ctx, program, j, opts, nil)
	// The check was either stopped, for example by its timeout, or has left no exit status, or has
	// ended by itself. watched.detached means that ctx ended while the check was still running.
	switch status, ended := opts.output.readStatus(); {
	case watched.stopped != nil && !watched.detached:
		res = watched.stopped
		if watched.timedOut {
			code = statusTimedOut
		}
	case watched.detached || !ended:
		program.killTree()
		res = r.interruptedResult("its processes were killed")
	default:
		res = exitResult(status.code)
	}

	firstLine := func(stream int) ([]byte, uint64) {
		o := opts.output.headAndTail(stream)
		return firstLineOf(o.GetHead(), opts.secrets), o.GetSize()
	}
	res.Stdout, res.StdoutSize = firstLine(stdout)
	res.Stderr, res.StderrSize = firstLine(stderr)
	return j, res
}

// recordCheck stores the result of a check. It returns the result if it has to be reported, else
// nil.
func (r *Runner) recordCheck(ctx context.Context, e *entry, j job.Accepted, res *jobv1.Result) *jobv1.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer trySignal(r.wake)

	e.check.cancel = nil
	// The check was replaced or cancelled, or the node is stopping, so the result is discarded.
	if ctx.Err() != nil {
		return nil
	}

	lastReported := e.GetChecked()
	res.Job = job.ID(e.GetId()).String()
	res.Version = e.GetVersion()
	e.check.latest = res
	r.publishChecks()

	// A new status is reported at once, but a new first line only after lineReportInterval.
	isOld := time.UnixMilli(res.GetEnded()).Sub(time.UnixMilli(lastReported.GetEnded())).Abs() >= lineReportInterval
	hasSameStatus := lastReported.GetState() == res.GetState() && lastReported.GetExit() == res.GetExit()
	if hasSameStatus && (!isOld || bytes.Equal(lastReported.GetStdout(), res.GetStdout())) {
		return nil
	}

	// A report's run number is its start in Unix seconds, and always rises. Auditing every run
	// would flood the log, so only the first run and changes to or from "denied" are audited.
	res.Run = max(lastReported.GetRun()+1, uint64(max(res.GetStarted(), 0))/1000)
	if lastReported == nil || (lastReported.GetState() == denied) != (res.GetState() == denied) {
		note := auditNoteOf(j, r.cfg.Key.ID())
		note.What = "check every " + (time.Duration(j.GetTerms().GetCheck().GetEverySeconds()) * time.Second).String() + ", " + note.GetWhat()
		r.auditRun(&jobv1.LedgerRun{Result: res, Note: note})
	}

	e.Checked = res
	_ = r.ledger.writeEntry(e, withoutSync) // after an error, the result is reported again
	return res
}
