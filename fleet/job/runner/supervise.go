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

// This file supervises one attempt at running a job. The job's program keeps running while the node
// (this process) restarts, so each step is recorded in the ledger on disk, and a restarted node
// adopts the program from that record. A reboot ends the program. Only a built-in action can then
// resume, from a checkpoint that it has saved in its journal file.

// maxResumed limits how often an action is resumed from a checkpoint.
const maxResumed = 5

var errAbandoned = errors.New("the node was restarted, which ends a run on macOS")

// attempt is one try of a run. It belongs to the goroutine that supervises it.
type attempt struct {
	*Runner
	entry *entry
	key   runKey
	// run is a copy of the run in the ledger.
	run  *jobv1.LedgerRun
	job  job.Accepted
	stop <-chan *jobv1.Result // receives the outcome with which to end early
	// refusal is why the job may no longer start.
	refusal error
	secrets map[string]string
	journal string // the file's path

	process *process
	output  *spool
	// endedNormally is true if the work ended by itself or timed out, so that a retry may follow.
	endedNormally bool
	// started is true if this node process has let a program start.
	started bool
	// firewallCheck is the strictest check that passed before work with an undo script, or nil.
	firewallCheck FirewallCheck
}

// superviseAttempt runs a claimed attempt and records its end. It returns early if ctx ends.
func (r *Runner) superviseAttempt(ctx context.Context, e *entry, k runKey, stop <-chan *jobv1.Result) {
	r.mu.Lock()
	a := &attempt{Runner: r, entry: e, key: k, run: proto.CloneOf(e.findRun(k)), stop: stop, output: e.live[k].output}
	assignment := e.assignmentOf(e.findRun(k))
	r.mu.Unlock()

	// A run on a polled device (one without an agent) has no journal.
	if a.run.GetResult().GetPolled() == nil { // a device's run would get the same path as this machine's own run
		a.journal = journalPath(r.cfg.Dir, a.run.GetResult())
	}
	if a.job, a.refusal = r.cfg.Plan().Accept(assignment); a.refusal != nil {
		a.job, _ = job.Reopen(assignment) // a run that has started still has secrets to mask
	}
	secrets, err := a.job.Secrets(r.cfg.Key)
	a.secrets = secrets
	a.refusal = cmp.Or(a.refusal, err)

	end := a.runWithProbation(ctx)
	a.removeUnusedScripts()
	a.recordEnd(end)
	if end != nil {
		_ = os.Remove(a.journal) // only actions have one
	}
	a.process.release(end != nil) // not earlier, since the wrapper holds the exit code
	if end.GetState() != done {   // killed processes may have been slow to exit
		a.removeUnusedScripts()
	}
}

// runWork starts the program, adopts it after a restart of the node, or resumes it from a
// checkpoint. It returns the outcome, or nil if the node stops first.
func (a *attempt) runWork(ctx context.Context) *jobv1.Result {
	if isAgentless := a.job.Polled != nil; isAgentless {
		return a.actOnDevice(ctx)
	}

	sameBoot := a.run.GetBoot() == a.boot
	recorded := a.run.GetProcess()
	if sameBoot && recorded == nil { // no program starts before its process is on record
		return a.launchProgram(ctx)
	}

	// The attempt began before the node restarted. Adopt its program, unless that is gone, or was
	// killed after a checkpoint.
	cause := "the machine was restarted or lost power"
	if sameBoot {
		cause = "its processes were killed while the node was not running"
		p, memory, err := adoptProcess(recorded)
		if err == nil {
			a.output.close()
			a.process = p
			a.publishOutput(openSpool(memory, ringSizeOf(a.run)))
			if status, ended := a.output.readStatus(); !ended || !status.bySignal() || !readJournal(a.journal).hasCheckpoint() {
				return a.awaitOutcome(ctx)
			}
			p.release(attemptIsOver)
			a.process = nil
		} else {
			killMarked(recorded.GetMark())
		}
		if errors.Is(err, errAbandoned) {
			cause = err.Error()
		}
	}

	// The program is gone. Resume from a checkpoint, or report the interruption.
	removeFiles(recorded.GetMark())
	if a.run.GetStop() != nil || a.run.GetResumed() >= maxResumed || !readJournal(a.journal).hasCheckpoint() {
		return cmp.Or(a.run.GetStop(), a.interruptedResult(cause))
	}

	a.run.Resumed++
	err := a.updateLedger(withSync, func(run *jobv1.LedgerRun) {
		run.Boot = a.boot
		run.Process = nil
		run.Resumed = a.run.GetResumed()
	})
	if err != nil {
		return a.unrecordedResult(err)
	}
	return a.launchProgram(ctx)
}

func (a *attempt) updateLedger(sync bool, change func(*jobv1.LedgerRun)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(a.entry.findRun(a.key))
	return a.ledger.writeEntry(a.entry, sync)
}

// publishOutput makes the output available to the callers that follow the run.
func (a *attempt) publishOutput(output *spool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	live := a.entry.live[a.key]
	a.output = output
	live.output = output
	output.readers = &live.readers
	a.notifyWaiters()
}

// launchProgram records and starts the program. It returns the outcome, or nil if the node stops
// first.
func (a *attempt) launchProgram(ctx context.Context) *jobv1.Result {
	undoing := a.run.GetProbation().GetFailure() != "" // the work has cut the machine off, and is being undone
	switch {
	case undoing: // an undo script runs even if the job was stopped, refused or has expired
	case a.run.GetStop() != nil:
		return a.run.GetStop()
	case a.refusal != nil:
		return refusalResult(a.refusal)
	case a.run.GetResumed() == 0 && a.job.Expired(a.now()):
		return expiredResult()
	default:
		refusal := a.admitUser(ctx, a.job)
		if ctx.Err() != nil {
			return nil
		}
		if refusal != nil {
			return refusal
		}
	}

	if a.output == nil {
		output, err := newSpool(a.run, ringSizeOf(a.run))
		if err != nil {
			return a.notStartedResult(err)
		}
		a.publishOutput(output)
	}

	var err error
	a.process, err = a.prepareProcess(a.job, launchOptions{
		secrets: a.secrets, alertSubject: a.run.GetThing(), journal: a.journal, output: a.output, timeout: a.job.Timeout(), outlives: true, confined: true,
	})
	if unwritten := (journalError{}); errors.As(err, &unwritten) {
		return a.unrecordedResult(unwritten.error)
	}
	if err != nil {
		return a.notStartedResult(err)
	}

	// No sync is needed, since a reboot ends the process anyway.
	if err := a.updateLedger(withoutSync, func(run *jobv1.LedgerRun) { run.Process = a.process.record }); err != nil && !undoing {
		return a.unrecordedResult(err)
	}
	a.started = true
	a.process.allowStart()
	return a.awaitOutcome(ctx)
}

// awaitOutcome watches the program until it ends. It returns nil if the node stops first.
func (a *attempt) awaitOutcome(ctx context.Context) *jobv1.Result {
	defer a.countRunning()()
	if a.job.Work.GetAction() != nil && a.cfg.OrdersReboot != nil {
		defer a.watchForReboot(ctx)()
	}

	watched := a.watchProcess(ctx, a.process, a.job, launchOptions{secrets: a.secrets, journal: a.journal, output: a.output}, a.stop)
	status, ended := a.output.readStatus()
	switch {
	case watched.detached:
		return nil
	case watched.stopped != nil:
		a.endedNormally = watched.timedOut
		return watched.stopped
	case (!ended || status.bySignal()) && readJournal(a.journal).hasCheckpoint():
		// An action was killed after it had saved a checkpoint. The machine is probably going down,
		// and the action resumes from that checkpoint after the boot.
		a.process.release(attemptIsOver)
		deadline := time.After(a.timeLeft(a.process.record))
		a.process = nil
		select {
		case <-ctx.Done():
			return nil
		case outcome := <-a.stop:
			return outcome
		case <-deadline:
			return a.interruptedResult("its process was killed, and the machine did not restart within the timeout")
		}
	case !ended:
		// The wrapper has died without writing an exit status.
		a.process.killTree()
		return a.interruptedResult("its processes were killed")
	case status.stopped && status.bySignal():
		// The wrapper received a signal as well as the program.
		end := a.interruptedResult("it was told to end, as when the machine shuts down")
		end.Exit = &status.code
		return end
	}

	a.endedNormally = true
	return exitResult(status.code)
}

// recordEnd writes the attempt's outcome to the ledger, and schedules a retry if one is allowed. If
// end is nil, it saves only the output so far.
func (a *attempt) recordEnd(end *jobv1.Result) {
	var changes []*jobv1.Change
	if end != nil {
		changes = readJournal(a.journal).changes
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.entry
	now := a.now()
	run := e.findRun(a.key)
	res := run.GetResult()
	terms := a.job.GetTerms()
	e.live[a.key].stop = nil
	defer a.commitEntry(e)

	if a.output != nil {
		run.Stdout = a.output.headAndTail(stdout)
		run.Stderr = a.output.headAndTail(stderr)
	}
	if end == nil {
		return
	}

	run.Spent = run.GetProcess() // for a restarted node to clean up
	res.StdoutSize = run.GetStdout().GetSize()
	res.StderrSize = run.GetStderr().GetSize()
	res.Changes = append(res.Changes, changes[:min(len(changes), maxChanges-len(res.GetChanges()))]...)

	// The reason for a requested stop replaces the outcome, unless the work succeeded or was
	// undone.
	if end.GetState() != done && run.GetStop() != nil && run.GetProbation().GetFailure() == "" {
		end = run.GetStop()
	}

	retryAt := now.Add(time.Duration(terms.GetRetrySeconds()) * time.Second)
	isRetryable := end.GetState() == failed && a.endedNormally
	if isRetryable && res.GetAttempt() <= terms.GetRetries() && !a.job.Expired(retryAt) {
		res.Due = retryAt.UnixMilli()
		res.Reason = end.GetReason() + "; it will be retried"
		run.Boot = ""
		run.Process = nil
		run.Probation = nil
		run.Reported = false
		return
	}

	e.finishRun(run, end, now)
	if a.process != nil && e.header.Schedule.Recurs() && e.header.SelfTimed() { // skip the runs that became due meanwhile
		e.Next = max(e.GetNext(), job.Minute(e.inJobZone(now))+1)
	}
}
