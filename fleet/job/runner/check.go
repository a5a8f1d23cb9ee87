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
	// lineEvery is how often a check is reported whose first line alone has changed.
	lineEvery = time.Hour
	// maxLine is as much as Nagios reads of a plug-in.
	maxLine = 4 << 10
	// The status of a check that has no exit code, as timeout(1) would give it.
	statusTimedOut = 124
	statusNotRun   = 125
)

// check is the state of a job that is a check.
type check struct {
	next time.Time
	// cancel ends the run that is under way; nil if there is none.
	cancel context.CancelFunc
	latest *jobv1.Result
}

func (c *check) reset() {
	if c.cancel != nil {
		c.cancel()
	}
	c.next = time.Time{}
	c.latest = nil
}

// Samples are the latest results of all checks. It does not block.
func (r *Runner) Samples() []fleet.Sample {
	if samples := r.samples.Load(); samples != nil {
		return *samples
	}
	return nil
}

// Complaints are what the failing checks say, by name. It does not block, and the map
// must not be changed.
func (r *Runner) Complaints() map[string]string {
	if lines := r.complaints.Load(); lines != nil {
		return *lines
	}
	return nil
}

// publishChecks makes the samples anew. Of two checks with one name, the higher
// status counts. r.mu is held.
func (r *Runner) publishChecks() {
	worst := map[string]*jobv1.Result{}
	for _, e := range r.ledger.entries {
		res := e.check.latest
		name := e.header.GetTerms().GetName()
		if res == nil {
			res = e.GetChecked() // so that an alert outlasts a restart
		}
		if e.header.GetTerms().GetCheck() != nil && res != nil && (worst[name] == nil || res.GetExit() > worst[name].GetExit()) {
			worst[name] = res
		}
	}
	var samples []fleet.Sample
	lines := map[string]string{}
	for name, res := range worst {
		if line := complaint(res); line != "" {
			lines[name] = line
		}
		samples = append(samples, fleet.Sample{Name: series.CheckStatus, Thing: name, Value: float64(res.GetExit())})
		if value, ok := checkValue(string(res.GetStdout())); ok {
			samples = append(samples, fleet.Sample{Name: series.CheckValue, Thing: name, Value: value})
		}
	}
	slices.SortStableFunc(samples, func(a, b fleet.Sample) int { return strings.Compare(a.Thing, b.Thing) })
	r.samples.Store(&samples)
	r.complaints.Store(&lines)
}

func (r *Runner) advanceCheck(ctx context.Context, workers *sync.WaitGroup, e *entry, p *pass) {
	if e.check.cancel != nil {
		return
	}
	start := e.start(nil, p.now)
	if wait := max(e.check.next.Sub(p.now), start.Sub(p.now)); wait > 0 {
		p.again(wait)
		return
	}
	every := time.Duration(e.header.GetTerms().GetCheck().GetEverySeconds()) * time.Second
	ctx, cancel := context.WithCancel(ctx)
	e.check.next = p.now.Add(every)
	e.check.cancel = cancel
	// A scope for every run would fill the system's journal, so one that has ended by
	// itself goes without the next time.
	assignment := e.GetAssignment()
	confined := e.check.latest == nil || e.check.latest.GetHint() != ""
	workers.Go(func() {
		defer cancel()
		j, res := r.runCheck(ctx, assignment, every, confined)
		if news := r.checked(ctx, e, j, res); news != nil {
			r.put(news)
		}
	})
}

// runCheck runs a check once. The result always has an exit code.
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
	j, err := r.cfg.Plan().Accept(a)
	if err != nil {
		return j, refused(err)
	}
	l := launch{timeout: j.Timeout(), confined: confined}
	if j.GetTerms().GetTimeoutSeconds() == 0 {
		l.timeout = min(l.timeout, every)
	}
	if l.secrets, err = j.Secrets(r.cfg.Key); err != nil {
		return j, refused(err)
	}
	if l.output, err = newSpool(nil, tailSize); err != nil {
		return j, r.notStarted(err)
	}
	defer l.output.close()
	defer r.tidy()
	p, err := r.prepare(j, l)
	if err != nil {
		return j, r.notStarted(err)
	}
	defer p.release(true)
	p.proceed()
	w := r.observe(ctx, p, j, l, nil)
	switch status, ended := l.output.status(); {
	case w.stopped != nil && !w.left:
		res = w.stopped
		if w.timedOut {
			code = statusTimedOut
		}
	case w.left || !ended:
		p.kill()
		res = r.interrupted("its processes were killed")
	default:
		res = exited(status.code)
	}
	firstLine := func(stream int) ([]byte, uint64) {
		o := l.output.excerpt(stream)
		return firstLineOf(o.GetHead(), l.secrets), o.GetSize()
	}
	res.Stdout, res.StdoutSize = firstLine(stdout)
	res.Stderr, res.StderrSize = firstLine(stderr)
	return j, res
}

// checked takes the result of a check, and gives it back if it is news.
func (r *Runner) checked(ctx context.Context, e *entry, j job.Accepted, res *jobv1.Result) *jobv1.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer poke(r.wake)
	e.check.cancel = nil
	if ctx.Err() != nil {
		return nil
	}
	last := e.GetChecked()
	res.Job = job.ID(e.GetId()).String()
	res.Version = e.GetVersion()
	e.check.latest = res
	r.publishChecks()
	isOld := time.UnixMilli(res.GetEnded()).Sub(time.UnixMilli(last.GetEnded())).Abs() >= lineEvery
	if last.GetState() == res.GetState() && last.GetExit() == res.GetExit() && (!isOld || bytes.Equal(last.GetStdout(), res.GetStdout())) {
		return nil
	}
	res.Run = max(last.GetRun()+1, uint64(max(res.GetStarted(), 0))/1000)
	if last == nil || (last.GetState() == denied) != (res.GetState() == denied) { // its other runs would drown the audit log
		note := noteOf(j, r.cfg.Key.ID())
		note.What = "check every " + (time.Duration(j.GetTerms().GetCheck().GetEverySeconds()) * time.Second).String() + ", " + note.GetWhat()
		r.audit(&jobv1.LedgerRun{Result: res, Note: note})
	}
	e.Checked = res
	_ = r.ledger.write(e, false) // else it is reported again
	return res
}
