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
	// A run with more than maxProcesses processes is ended. If it has a control group, maxTasks,
	// which also counts threads, limits it until that is noticed.
	maxProcesses = 2000
	maxTasks     = 4096
	countEvery   = time.Second
	// grace is the time between SIGTERM and SIGKILL. An action gets longer, and an action that has
	// written a checkpoint gets long enough to finish a package transaction.
	grace           = 5 * time.Second
	actionGrace     = 12  // times grace
	checkpointGrace = 720 // times grace
	// drainTime is how long output is still read after the program has ended.
	drainTime = time.Second
)

// launchOptions has what is needed to start a job's program, besides the job itself.
type launchOptions struct {
	secrets map[string]string
	// thing is the subject of a remediation's alert, and journal the path of an action's journal.
	thing, journal string
	output         *spool
	timeout        time.Duration
	// outlives keeps the exit code across a restart of the node. confined asks for a control group.
	outlives, confined bool
}

// prepareProcess sets up the process of a job's program, which then waits for allowStart.
func (r *Runner) prepareProcess(j job.Accepted, opts launchOptions) (*process, error) {
	user, err := r.cfg.User(j.GetUser())
	if err != nil {
		return nil, err
	}

	mark := strings.ToLower(rand.Text())
	jobVariables := map[string]string{"WARREN_JOB": j.ID.String(), "WARREN_DEVICE": r.cfg.Name(), job.MarkVariable: mark}
	if j.GetTerms().GetTrigger() != nil {
		jobVariables[thingVariable] = opts.thing
	}

	p, err := r.startWork(user, j.Work, mergeEnvironment(user.Environment, j.Work.GetParameters(), opts.secrets, jobVariables), mark, opts)
	if err != nil {
		return nil, err
	}

	p.record.Mark = mark
	p.record.Deadline = (r.awakeTime() + opts.timeout).Milliseconds()
	if opts.confined && r.cfg.Confine != nil {
		if err := r.cfg.Confine(int(p.record.GetPid()), "warren-job-"+mark, "Job "+j.ID.Short()+" as "+j.GetUser(), maxTasks); err != nil {
			r.cfg.Log.Warn("a job runs without a control group of its own", "job", j.ID.Short(), "error", err)
		}
	}
	return p, nil
}

const thingVariable = "WARREN_ALERT_THING"

var errNoHelper = errors.New("this node cannot start its own program for an action")

// mergeEnvironment returns the login environment with the variables of each layer set in turn.
func mergeEnvironment(login []string, layers ...map[string]string) []string {
	all := slices.Clone(login)
	for _, layer := range layers {
		for name, value := range layer {
			all = append(slices.DeleteFunc(all, isVariableNamed(name)), name+"="+value)
		}
	}
	return all
}

func isVariableNamed(variable string) func(pair string) bool {
	return func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return sameVariable(name, variable)
	}
}

// watchResult says why the runner stopped watching a program. It is zero if the program just
// exited.
type watchResult struct {
	// detached is true if ctx ended first, and the program keeps running.
	detached bool
	// stopped is the reason for which the runner ended the program, or nil.
	stopped  *jobv1.Result
	timedOut bool
}

// watchProcess copies a program's output, with secrets masked, until the program has ended. It ends
// the program on a timeout, on a request on stop, or if it starts too many processes.
func (r *Runner) watchProcess(ctx context.Context, p *process, j job.Accepted, opts launchOptions, stop <-chan *jobv1.Result) (w watchResult) {
	output := opts.output
	var readers sync.WaitGroup
	var masks [2]*mask
	var open [2]bool
	over := make(chan struct{})
	for s := range masks {
		masks[s] = newMask(opts.secrets, output.pendingBytes(s))
		readers.Go(func() {
			open[s] = p.readStream(s, func(b []byte) {
				b = masks[s].filter(b)
				output.write(s, b, masks[s].pending)
				output.waitForFollowers(s, over)
			})
		})
	}

	ended := make(chan struct{})
	readers.Go(func() {
		p.wait()
		close(ended)
	})

	w = r.awaitExitOrStop(ctx, p, ended, stop)
	close(over)
	if w.stopped != nil {
		isAction := j.Work.GetAction() != nil
		w.detached = !p.terminateTree(ctx, r.graceCheck(isAction, opts.journal), isAction)
	}
	if w.detached {
		p.stopReading(0)
		readers.Wait()
		return w
	}

	p.stopReading(drainTime)
	readers.Wait()
	hasOpenStream := open[stdout] || open[stderr]
	if hasOpenStream && w.stopped == nil && p.countProcesses() > r.maxProcesses {
		p.killTree()
		w.stopped = r.tooManyProcessesResult()
	}

	for s, m := range masks {
		if open[s] {
			output.write(s, m.filter(p.readBuffered(s)), nil)
			if user, err := r.cfg.User(j.GetUser()); err == nil && w.stopped == nil {
				p.discardStream(s, user)
			}
		}
		output.write(s, m.flush(), nil)
	}
	return w
}

// graceCheck returns a function that reports whether a program is still within its grace period,
// given the time since it was asked to end.
func (r *Runner) graceCheck(isAction bool, journal string) func(time.Duration) bool {
	hasCheckpoint := sync.OnceValue(func() bool { return readJournal(journal).hasCheckpoint() })
	return func(waited time.Duration) bool {
		switch {
		case waited < r.grace:
			return true
		case !isAction:
			return false
		case waited < actionGrace*r.grace:
			return true
		}
		return waited < checkpointGrace*r.grace && hasCheckpoint()
	}
}

func (r *Runner) awaitExitOrStop(ctx context.Context, p *process, ended <-chan struct{}, stop <-chan *jobv1.Result) watchResult {
	count := time.NewTicker(countEvery)
	defer count.Stop()
	deadline := time.After(r.timeLeft(p.record))

	for !p.hasEnded() {
		select {
		case <-ended:
			return watchResult{}
		case <-ctx.Done():
			return watchResult{detached: true}
		case why := <-stop:
			return watchResult{stopped: why}
		case <-deadline:
			if left := r.timeLeft(p.record); left > 0 { // on Windows, timers run on while the machine sleeps
				deadline = time.After(left)
				continue
			}
			return watchResult{stopped: newOutcome(failed, "a longer --timeout", job.TimedOut), timedOut: true}
		case <-count.C:
			if p.countProcesses() > r.maxProcesses {
				p.killTree()
				return watchResult{stopped: r.tooManyProcessesResult()}
			}
		}
	}
	return watchResult{}
}

func (r *Runner) tooManyProcessesResult() *jobv1.Result {
	return newOutcome(failed, "check the script for a loop", "ended, because it started more than %d processes", r.maxProcesses)
}

// timeLeft returns the time until a program's timeout. Time in which the machine sleeps does not
// count.
func (r *Runner) timeLeft(p *jobv1.LedgerProcess) time.Duration {
	return time.Duration(p.GetDeadline())*time.Millisecond - r.awakeTime()
}
