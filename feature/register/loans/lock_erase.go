package loans

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/fleet/job/action"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

// pollInterval is the pause between two requests for the job's result.
const pollInterval = 100 * time.Millisecond

// lockAndErase makes the lost machine lock its accounts and erase folders. It adds one step to the
// response for the lock, and one for each folder. Everything is sent as a single job, so that the
// machine has all its orders before it drops off the network.
func (l *lostMachine) lockAndErase(ctx context.Context, folders []string, wait time.Duration) {
	steps := []*registerv1.LostStep{l.addStep("lock", "", outcomePlanned, "")}
	for _, folder := range folders {
		steps = append(steps, l.addStep("erase", folder, outcomePlanned, ""))
	}

	switch {
	case l.response.GetPrivate():
		setOutcome(steps, outcomeNotDone, "a private machine is never locked or erased")
		return
	case !l.isMember():
		setOutcome(steps, outcomeNotDone, "it is no member of the mesh, so it cannot be reached")
		return
	}

	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if l.dryRun {
		l.previewJob(ctx, l.jobSpec(folders, true), steps)
		return
	}

	result := l.runJob(ctx, l.jobSpec(folders, true))
	// The machine may have refused only the lock, so a second job tries the folders alone.
	if result.GetState() == jobv1.State_STATE_DENIED && len(folders) > 0 {
		applyResult(steps[:1], result)
		steps = steps[1:]
		result = l.runJob(ctx, l.jobSpec(folders, false))
	}
	applyResult(steps, result)
}

// jobSpec returns the job that erases folders on the lost machine, and locks its accounts if lock is set.
func (l *lostMachine) jobSpec(folders []string, lock bool) *jobv1.Spec {
	secure := &jobv1.Action{Name: action.Secure, Args: folders, Options: map[string]string{"lock": strconv.FormatBool(lock)}}
	return &jobv1.Spec{
		Selector: []string{l.response.GetDevice()},
		Terms:    &jobv1.Terms{Reason: lostReason},
		Work:     &jobv1.Work{What: &jobv1.Work_Action{Action: secure}},
	}
}

// previewJob sets the outcomes of steps for a dry run: planned, unless the job would be denied. The
// job is planned even for a machine that seems to be offline.
func (l *lostMachine) previewJob(ctx context.Context, spec *jobv1.Spec, steps []*registerv1.LostStep) {
	preview, err := l.needs.Runs.Preview(ctx, spec)
	if err != nil {
		setOutcome(steps, outcomeNotDone, fault.Of(err).Message)
	}
	for _, target := range preview.GetTargets() {
		if target.GetState() == jobv1.State_STATE_DENIED {
			setOutcome(steps, outcomeNotDone, target.GetReason())
		} else {
			setOutcome(steps, outcomePlanned, target.GetReason())
		}
	}
}

// runJob starts a job, waits for its end and returns its result. If ctx ends first, runJob returns
// the last known result, and the job keeps running.
func (l *lostMachine) runJob(ctx context.Context, spec *jobv1.Spec) *jobv1.Result {
	// Starting the job does not wait for the machine, and must not be cancelled half-way.
	id, err := l.startJob(context.WithoutCancel(ctx), spec)
	if err != nil {
		return &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: fault.Of(fault.FromWire(err)).Message}
	}
	l.response.Job = id

	last := &jobv1.Result{}
	for {
		// An error is ignored: it leaves the last known result in place.
		status, _ := l.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: id, Output: true})
		for _, result := range status.GetResults() {
			last = result
		}
		if client.JobEnded(status.GetJob().GetState()) {
			return last
		}
		if !retry.Pause(ctx, pollInterval) {
			return last
		}
	}
}

// startJob starts a job without waiting for its end, and returns its ID.
func (l *lostMachine) startJob(ctx context.Context, spec *jobv1.Spec) (string, error) {
	events, err := rpc.Open(l.needs.Runs.Run(ctx, &jobv1.RunRequest{Spec: spec, Detach: true}))
	if err != nil {
		return "", err
	}
	defer events.Close()

	if !events.Receive() {
		return "", cmp.Or[error](events.Err(), fault.New(fault.Internal, "the job was not started"))
	}
	return events.Msg().GetJob().GetId(), nil
}

func setOutcome(steps []*registerv1.LostStep, outcome, detail string) {
	for _, step := range steps {
		step.Outcome = outcome
		step.Detail = detail
	}
}

// applyResult sets the outcomes of steps from the job's result. A step counts as done only if the
// machine has reported the corresponding change.
func applyResult(steps []*registerv1.LostStep, result *jobv1.Result) {
	// A step that the machine has not reported is not done if the job has exited or never ran.
	// Otherwise it may still happen, so its outcome is unknown.
	neverRan := []jobv1.State{jobv1.State_STATE_OFFLINE, jobv1.State_STATE_DENIED, jobv1.State_STATE_SKIPPED}
	if result.Exit != nil || slices.Contains(neverRan, result.GetState()) {
		setOutcome(steps, outcomeNotDone, result.GetReason())
	} else {
		setOutcome(steps, outcomeUnknown, cmp.Or(result.GetReason(), "the machine did not report the end in time"))
	}

	for _, step := range steps {
		if step.GetWhat() == "lock" {
			step.Subject = strings.Join(lockedAccounts(result), ", ")
			applyReport(step, result, action.Locked, action.Accounts)
		} else {
			applyReport(step, result, action.Erased, step.GetSubject())
		}
	}
}

// applyReport sets a step's outcome from the machine's report about one subject, such as a folder.
// The machine reports a failure as a line "SUBJECT: REASON" on standard error, and a success as a
// change of kind changeKind.
func applyReport(step *registerv1.LostStep, result *jobv1.Result, changeKind, subject string) {
	for line := range strings.Lines(string(result.GetStderr())) {
		if reason, ok := strings.CutPrefix(line, subject+": "); ok {
			step.Outcome = outcomeNotDone
			step.Detail = strings.ToValidUTF8(strings.TrimSpace(reason), "?")
		}
	}

	for _, change := range result.GetChanges() {
		if change.GetKind() == changeKind && change.GetSubject() == subject {
			step.Outcome = outcomeDone
			step.Detail = change.GetAfter()
		}
	}
}

// lockedAccounts returns the names of the accounts that the job has locked.
func lockedAccounts(result *jobv1.Result) (names []string) {
	for _, change := range result.GetChanges() {
		if change.GetKind() == action.Account {
			names = append(names, change.GetSubject())
		}
	}
	return names
}
