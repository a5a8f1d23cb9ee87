package runner

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

const (
	// maxProcesses ends a run that has more. Where it has a control group, maxTasks
	// holds it until then; threads count there.
	maxProcesses = 2000
	maxTasks     = 4096
	countEvery   = time.Second
	// grace is the time between SIGTERM and SIGKILL. An action gets longer, and one
	// that has written a checkpoint long enough to see a package transaction through.
	grace           = 5 * time.Second
	actionGrace     = 12  // times grace
	checkpointGrace = 720 // times grace
	// stragglers is how long output is read after the program has ended.
	stragglers = time.Second
)

// launch is what starting a job's program takes besides the job.
type launch struct {
	secrets        map[string]string
	thing, journal string
	output         *spool
	timeout        time.Duration
	// outlives keeps the exit code for a later node.
	outlives, confined bool
}

// prepare starts the wrapper of a job's program, which waits for proceed.
func (r *Runner) prepare(j job.Accepted, l launch) (*process, error) {
	user, err := r.cfg.User(j.GetUser())
	if err != nil {
		return nil, err
	}
	mark := strings.ToLower(rand.Text())
	own := map[string]string{"WARREN_JOB": j.ID.String(), "WARREN_DEVICE": r.cfg.Name(), job.MarkVariable: mark}
	if j.GetTerms().GetTrigger() != nil {
		own[thingVariable] = l.thing
	}
	p, err := r.start(user, j.Work, environment(user.Environment, j.Work.GetParameters(), l.secrets, own), mark, l)
	if err != nil {
		return nil, err
	}
	p.record.Mark, p.record.Deadline = mark, (r.uptime() + l.timeout).Milliseconds()
	if l.confined && r.cfg.Confine != nil {
		if err := r.cfg.Confine(int(p.record.GetPid()), "warren-job-"+mark, "Job "+j.ID.Short()+" as "+j.GetUser(), maxTasks); err != nil {
			r.cfg.Log.Warn("a job runs without a control group of its own", "job", j.ID.Short(), "error", err)
		}
	}
	return p, nil
}

const thingVariable = "WARREN_ALERT_THING"

var errNoHelper = errors.New("this node cannot start its own program for an action")

// environment lays sets of variables over that of a login.
func environment(login []string, layers ...map[string]string) []string {
	all := slices.Clone(login)
	for _, layer := range layers {
		for name, value := range layer {
			all = append(slices.DeleteFunc(all, named(name)), name+"="+value)
		}
	}
	return all
}

func named(variable string) func(pair string) bool {
	return func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return sameVariable(name, variable)
	}
}

// watched is what became of a program, other than its own exit.
type watched struct {
	// left tells that ctx ended first, and the program goes on.
	left bool
	// stopped is why it was ended from here.
	stopped  *jobv1.Result
	timedOut bool
}

// observe copies a program's output until it has ended, and ends it if it has to.
func (r *Runner) observe(ctx context.Context, p *process, j job.Accepted, l launch, stop <-chan *jobv1.Result) (w watched) {
	output := l.output
	var readers sync.WaitGroup
	var masks [2]*mask
	var open [2]bool
	over := make(chan struct{})
	for s := range masks {
		masks[s] = newMask(l.secrets, output.held(s))
		readers.Go(func() {
			open[s] = p.read(s, func(b []byte) {
				b = masks[s].filter(b)
				output.write(s, b, masks[s].held)
				output.pace(s, over)
			})
		})
	}
	ended := make(chan struct{})
	readers.Go(func() {
		p.wait()
		close(ended)
	})

	w = r.await(ctx, p, ended, stop)
	close(over)
	if w.stopped != nil {
		isAction := j.Work.GetAction() != nil
		w.left = !p.end(ctx, r.patience(isAction, l.journal), isAction)
	}
	if w.left {
		p.stopReading(0)
		readers.Wait()
		return w
	}
	p.stopReading(stragglers)
	readers.Wait()
	if (open[stdout] || open[stderr]) && w.stopped == nil && p.count() > r.maxProcesses {
		p.kill()
		w.stopped = r.tooMany()
	}
	for s, m := range masks {
		if open[s] {
			output.write(s, m.filter(p.unread(s)), nil)
			if user, err := r.cfg.User(j.GetUser()); err == nil && w.stopped == nil {
				p.discard(s, user)
			}
		}
		output.write(s, m.flush(), nil)
	}
	return w
}

// patience tells whether a program that was asked to end so long ago may go on.
func (r *Runner) patience(isAction bool, journal string) func(time.Duration) bool {
	committed := sync.OnceValue(func() bool { return readJournal(journal).resumable() })
	return func(waited time.Duration) bool {
		return waited < r.grace || isAction && (waited < actionGrace*r.grace || waited < checkpointGrace*r.grace && committed())
	}
}

func (r *Runner) await(ctx context.Context, p *process, ended <-chan struct{}, stop <-chan *jobv1.Result) watched {
	count := time.NewTicker(countEvery)
	defer count.Stop()
	deadline := time.After(r.remaining(p.record))
	for !p.hasEnded() {
		select {
		case <-ended:
			return watched{}
		case <-ctx.Done():
			return watched{left: true}
		case why := <-stop:
			return watched{stopped: why}
		case <-deadline:
			if left := r.remaining(p.record); left > 0 { // on Windows, timers run on while the machine sleeps
				deadline = time.After(left)
				continue
			}
			return watched{stopped: outcome(failed, "a longer --timeout", job.TimedOut), timedOut: true}
		case <-count.C:
			if p.count() > r.maxProcesses {
				p.kill()
				return watched{stopped: r.tooMany()}
			}
		}
	}
	return watched{}
}

func (r *Runner) tooMany() *jobv1.Result {
	return outcome(failed, "check the script for a loop", "ended, because it started more than %d processes", r.maxProcesses)
}

// remaining is how long the machine has to be awake until the timeout.
func (r *Runner) remaining(p *jobv1.LedgerProcess) time.Duration {
	return time.Duration(p.GetDeadline())*time.Millisecond - r.uptime()
}
