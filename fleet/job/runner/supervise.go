package runner

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// maxResumed bounds how often an action goes on from a checkpoint.
const maxResumed = 5

var errAbandoned = errors.New("the node was restarted, which ends a run on macOS")

// attempt is one try of a run, as its goroutine sees it.
type attempt struct {
	*Runner
	entry *entry
	key   key
	// run is a copy.
	run  *jobv1.LedgerRun
	job  job.Accepted
	stop <-chan *jobv1.Result
	// refusal is why the job may no longer start.
	refusal error
	secrets map[string]string
	journal string

	process *process
	output  *spool
	// orderly tells that another attempt may follow.
	orderly bool
	// started tells that this node has let a program start.
	started bool
	// firewallCheck is the strictest check that passed before work with an undo script, or nil.
	firewallCheck FirewallCheck
}

// supervise sees an attempt that is claimed through to its end, or until ctx ends.
func (r *Runner) supervise(ctx context.Context, e *entry, k key, stop <-chan *jobv1.Result) {
	r.mu.Lock()
	a := &attempt{Runner: r, entry: e, key: k, run: proto.CloneOf(e.find(k)), stop: stop, output: e.live[k].output}
	assignment := e.assignmentOf(e.find(k))
	r.mu.Unlock()
	if a.run.GetResult().GetPolled() == nil { // else the path would be that of this machine's own run
		a.journal = journalPath(r.cfg.Dir, a.run.GetResult())
	}
	if a.job, a.refusal = r.cfg.Plan().Accept(assignment); a.refusal != nil {
		a.job, _ = job.Reopen(assignment) // what has started still has secrets to mask
	}
	secrets, err := a.job.Secrets(r.cfg.Key)
	a.secrets, a.refusal = secrets, cmp.Or(a.refusal, err)

	end := a.guarded(ctx)
	a.tidy()
	a.conclude(end)
	if end != nil {
		_ = os.Remove(a.journal) // only actions have one
	}
	a.process.release(end != nil) // not before: the exit code is with it
	if end.GetState() != done {   // processes that were killed may have been slow to go
		a.tidy()
	}
}

// work gives how the attempt has ended; nil if the node stops first.
func (a *attempt) work(ctx context.Context) *jobv1.Result {
	if a.job.Polled != nil {
		return a.act(ctx)
	}
	sameBoot := a.run.GetBoot() == a.boot
	recorded := a.run.GetProcess()
	if sameBoot && recorded == nil { // no program starts before its process is on record
		return a.launch(ctx)
	}
	by := "the machine was restarted or lost power"
	if sameBoot {
		by = "its processes were killed while the node was not running"
		p, memory, err := adopt(recorded)
		if err == nil {
			a.output.close()
			a.process = p
			// Older nodes on Windows have set it by a clock that is ahead by all sleep since the boot.
			recorded.Deadline = min(recorded.GetDeadline(), (a.uptime() + a.job.Timeout()).Milliseconds())
			a.show(openSpool(memory, ringOf(a.run)))
			if status, ended := a.output.status(); !ended || !status.bySignal() || !readJournal(a.journal).resumable() {
				return a.watch(ctx)
			}
			p.release(true)
			a.process = nil
		} else {
			killMarked(recorded.GetMark())
		}
		if errors.Is(err, errAbandoned) {
			by = err.Error()
		}
	}
	removeFiles(recorded.GetMark())
	if a.run.GetStop() != nil || a.run.GetResumed() >= maxResumed || !readJournal(a.journal).resumable() {
		return cmp.Or(a.run.GetStop(), a.interrupted(by))
	}
	a.run.Resumed++
	err := a.record(true, func(run *jobv1.LedgerRun) {
		run.Boot = a.boot
		run.Process = nil
		run.Resumed = a.run.GetResumed()
	})
	if err != nil {
		return a.unrecorded(err)
	}
	return a.launch(ctx)
}

func (a *attempt) record(sync bool, change func(*jobv1.LedgerRun)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(a.entry.find(a.key))
	return a.ledger.write(a.entry, sync)
}

// show gives followers the output.
func (a *attempt) show(output *spool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.entry.live[a.key]
	a.output = output
	l.output = output
	output.readers = &l.readers
	a.announce()
}

func (a *attempt) launch(ctx context.Context) *jobv1.Result {
	undoing := a.run.GetProbation().GetFailure() != ""
	switch {
	case undoing: // whatever has become of the job
	case a.run.GetStop() != nil:
		return a.run.GetStop()
	case a.refusal != nil:
		return refused(a.refusal)
	case a.run.GetResumed() == 0 && a.job.Expired(a.now()):
		return expired()
	}
	if a.output == nil {
		output, err := newSpool(a.run, ringOf(a.run))
		if err != nil {
			return a.notStarted(err)
		}
		a.show(output)
	}
	var err error
	a.process, err = a.prepare(a.job, launch{
		secrets: a.secrets, thing: a.run.GetThing(), journal: a.journal, output: a.output, timeout: a.job.Timeout(), outlives: true, confined: true,
	})
	if unwritten := (journalError{}); errors.As(err, &unwritten) {
		return a.unrecorded(unwritten.error)
	}
	if err != nil {
		return a.notStarted(err)
	}
	// Without a sync: a reboot ends the process anyway.
	if err := a.record(false, func(run *jobv1.LedgerRun) { run.Process = a.process.record }); err != nil && !undoing {
		return a.unrecorded(err)
	}
	a.started = true
	a.process.proceed()
	return a.watch(ctx)
}

func (a *attempt) watch(ctx context.Context) *jobv1.Result {
	defer a.countRunning()()
	if a.job.Work.GetAction() != nil && a.cfg.OrdersReboot != nil {
		defer a.watchForReboot(ctx)()
	}

	w := a.observe(ctx, a.process, a.job, launch{secrets: a.secrets, journal: a.journal, output: a.output}, a.stop)
	status, ended := a.output.status()
	switch {
	case w.left:
		return nil
	case w.stopped != nil:
		a.orderly = w.timedOut
		return w.stopped
	case (!ended || status.bySignal()) && readJournal(a.journal).resumable():
		// The machine is probably going down, and the next node goes on from there.
		a.process.release(true)
		deadline := time.After(a.remaining(a.process.record))
		a.process = nil
		select {
		case <-ctx.Done():
			return nil
		case why := <-a.stop:
			return why
		case <-deadline:
			return a.interrupted("its process was killed, and the machine did not restart within the timeout")
		}
	case !ended:
		a.process.kill()
		return a.interrupted("its processes were killed")
	case status.stopped && status.bySignal():
		end := a.interrupted("it was told to end, as when the machine shuts down")
		end.Exit = &status.code
		return end
	}
	a.orderly = true
	return exited(status.code)
}

// conclude records the end of the attempt, or with nil what there is so far.
func (a *attempt) conclude(end *jobv1.Result) {
	var changes []*jobv1.Change
	if end != nil {
		changes = readJournal(a.journal).changes
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	e, now := a.entry, a.now()
	run := e.find(a.key)
	res := run.GetResult()
	terms := a.job.GetTerms()
	e.live[a.key].stop = nil
	defer a.commit(e)
	if a.output != nil {
		run.Stdout, run.Stderr = a.output.excerpt(stdout), a.output.excerpt(stderr)
	}
	if end == nil {
		return
	}
	run.Spent = run.GetProcess()
	res.StdoutSize = run.GetStdout().GetSize()
	res.StderrSize = run.GetStderr().GetSize()
	res.Changes = append(res.Changes, changes[:min(len(changes), maxChanges-len(res.GetChanges()))]...)
	if end.GetState() != done && run.GetStop() != nil && run.GetProbation().GetFailure() == "" {
		end = run.GetStop()
	}
	again := now.Add(time.Duration(terms.GetRetrySeconds()) * time.Second)
	if end.GetState() == failed && a.orderly && res.GetAttempt() <= terms.GetRetries() && !a.job.Expired(again) {
		res.Due = again.UnixMilli()
		res.Reason = end.GetReason() + "; it will be retried"
		run.Boot = ""
		run.Process = nil
		run.Probation = nil
		run.Reported = false
		return
	}
	e.finish(run, end, now)
	if a.process != nil && e.header.Schedule.Recurs() && e.header.SelfTimed() { // what fell due meanwhile is left out
		e.Next = max(e.GetNext(), job.Minute(e.local(now))+1)
	}
}
