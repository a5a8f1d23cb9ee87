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

// attemptIsOver is the argument of process.release for a program that is no longer needed.
const attemptIsOver = true

// launchOptions has what is needed to start a job's program, besides the job itself.
type launchOptions struct {
	secrets      map[string]string
	alertSubject string // the subject of the alert that started the job, such as a service
	journal      string // the file in which a built-in action saves its changes and checkpoints
	output       *spool // stores stdout, stderr and the exit code
	timeout      time.Duration
	outlives     bool // keep the exit code across a restart of the node
	confined     bool // run in a control group
}

// admitUser returns the result of a run whose user the machine does not let in now, or nil.
func (r *Runner) admitUser(ctx context.Context, j job.Accepted) *jobv1.Result {
	var err error
	if user, lookupErr := r.cfg.User(j.GetUser()); lookupErr == nil { // prepareProcess reports a missing user
		err = checkRestriction(user, j.Work)
		if err == nil && r.cfg.Admit != nil {
			err = r.cfg.Admit(ctx, j.GetUser(), j.Author.Key)
		}
	}

	if err != nil {
		return refusalResult(err)
	}
	return nil
}

// checkRestriction refuses work that would get around a restricted login shell. A variable such as
// BASH_ENV takes control of a shell, and an undo script is checked by its own interpreter.
func checkRestriction(user User, work *jobv1.Work) error {
	if user.Restrict == nil || len(work.GetParameters())+len(work.GetSecrets()) == 0 && work.GetUndo() == nil {
		return nil
	}
	return &Refusal{Reason: "the user has a restricted login shell, and gets no parameters, secrets or undo script", Hint: "--user NAME, or a job without them"}
}

// prepareProcess sets up the process of a job's program, which then waits for allowStart.
func (r *Runner) prepareProcess(j job.Accepted, opts launchOptions) (*process, error) {
	user, err := r.cfg.User(j.GetUser())
	if err != nil {
		return nil, err
	}

	// A random mark in the environment identifies the run's processes, even if they detach.
	mark := strings.ToLower(rand.Text())
	jobVariables := map[string]string{"WARREN_JOB": j.ID.String(), "WARREN_DEVICE": r.cfg.Name(), job.MarkVariable: mark}
	if j.GetTerms().GetTrigger() != nil {
		jobVariables[thingVariable] = opts.alertSubject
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
func (r *Runner) watchProcess(ctx context.Context, p *process, j job.Accepted, opts launchOptions, stop <-chan *jobv1.Result) (watched watchResult) {
	output := opts.output
	var readers sync.WaitGroup
	var masks [2]*mask
	var isStillOpen [2]bool
	over := make(chan struct{})
	for stream := range masks {
		masks[stream] = newMask(opts.secrets, output.pendingBytes(stream))
		readers.Go(func() {
			isStillOpen[stream] = p.readStream(stream, func(b []byte) {
				b = masks[stream].filter(b)
				output.write(stream, b, masks[stream].pending)
				output.waitForFollowers(stream, over)
			})
		})
	}

	ended := make(chan struct{})
	readers.Go(func() {
		p.wait()
		close(ended)
	})

	// Wait for the exit, or end the program. If the node stops first, leave the program running.
	watched = r.awaitExitOrStop(ctx, p, ended, stop)
	close(over)
	// A program that has to be stopped gets a grace period. If the node stops during that period,
	// the program is left running too.
	if watched.stopped != nil {
		isAction := j.Work.GetAction() != nil
		watched.detached = !p.terminateTree(ctx, r.graceCheck(isAction, opts.journal), isAction)
	}
	if watched.detached {
		p.stopReading(0)
		readers.Wait()
		return watched
	}

	// A stream that is still open after drainTime belongs to processes that were left behind.
	p.stopReading(drainTime)
	readers.Wait()
	hasOpenStream := isStillOpen[stdout] || isStillOpen[stderr]
	if hasOpenStream && watched.stopped == nil && p.countProcesses() > r.maxProcesses {
		p.killTree()
		watched.stopped = r.tooManyProcessesResult()
	}

	// Store the rest of the output. Anything that those processes write later is discarded.
	for stream, m := range masks {
		if isStillOpen[stream] {
			output.write(stream, m.filter(p.readBuffered(stream)), nil)
			if user, err := r.cfg.User(j.GetUser()); err == nil && watched.stopped == nil {
				p.discardStream(stream, user)
			}
		}
		output.write(stream, m.flush(), nil)
	}
	return watched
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

// awaitExitOrStop waits until the program exits, ctx ends, or there is a reason to stop the
// program: a request on stop, the timeout, or too many processes.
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
		case outcome := <-stop:
			return watchResult{stopped: outcome}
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
