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

// pollEvery is how often this node's own table of jobs is looked at.
const pollEvery = 100 * time.Millisecond

// secure has the machine lock its accounts and erase folders, and notes a step for each. Both
// are one job, so that the machine has all of its orders before it drops off the network.
func (l *loss) secure(ctx context.Context, folders []string, wait time.Duration, dry bool) {
	steps := []*registerv1.LostStep{l.note("lock", "", planned, "")}
	for _, folder := range folders {
		steps = append(steps, l.note("erase", folder, planned, ""))
	}
	switch {
	case l.out.GetPrivate():
		settle(steps, notDone, "a private machine is never locked or erased")
		return
	case !l.isMember():
		settle(steps, notDone, "it is no member of the mesh, so it cannot be reached")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if dry {
		p, err := l.needs.Runs.Preview(ctx, l.spec(folders, true))
		if err != nil {
			settle(steps, notDone, fault.Of(err).Message)
		}
		for _, r := range p.GetTargets() {
			if r.GetState() == jobv1.State_STATE_DENIED {
				settle(steps, notDone, r.GetReason())
			} else {
				settle(steps, planned, r.GetReason()) // one that seems offline is tried all the same
			}
		}
		return
	}
	result := l.run(ctx, l.spec(folders, true))
	if result.GetState() == jobv1.State_STATE_DENIED && len(folders) > 0 { // it may refuse only the lock
		fillIn(steps[:1], result)
		steps, result = steps[1:], l.run(ctx, l.spec(folders, false))
	}
	fillIn(steps, result)
}

func (l *loss) spec(folders []string, lock bool) *jobv1.Spec {
	work := &jobv1.Action{Name: action.Secure, Args: folders, Options: map[string]string{"lock": strconv.FormatBool(lock)}}
	return &jobv1.Spec{
		Selector: []string{l.out.GetDevice()}, Terms: &jobv1.Terms{Reason: lostReason}, Work: &jobv1.Work{What: &jobv1.Work_Action{Action: work}},
	}
}

// run gives a job's result, or the last that is known of it when ctx ends. The job is not
// cancelled then.
func (l *loss) run(ctx context.Context, spec *jobv1.Spec) *jobv1.Result {
	// Starting does not wait for the machine, and must not be cut off half-way.
	events, err := rpc.Open(l.needs.Runs.Run(context.WithoutCancel(ctx), &jobv1.RunRequest{Spec: spec, Detach: true}))
	if err == nil {
		defer events.Close()
		if !events.Receive() {
			err = cmp.Or[error](events.Err(), fault.New(fault.Internal, "the job was not started"))
		}
	}
	if err != nil {
		return &jobv1.Result{State: jobv1.State_STATE_SKIPPED, Reason: fault.Of(fault.FromWire(err)).Message}
	}
	l.out.Job = events.Msg().GetJob().GetId()
	last := &jobv1.Result{}
	for {
		r, _ := l.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: l.out.GetJob(), Output: true}) // no answer leaves the last one
		for _, result := range r.GetResults() {
			last = result
		}
		if client.JobEnded(r.GetJob().GetState()) || !retry.Pause(ctx, pollEvery) {
			return last
		}
	}
}

func settle(steps []*registerv1.LostStep, outcome, detail string) {
	for _, step := range steps {
		step.Outcome, step.Detail = outcome, detail
	}
}

// fillIn gives steps the outcomes of a result. One is done only where the machine has said so.
func fillIn(steps []*registerv1.LostStep, r *jobv1.Result) {
	untouched := []jobv1.State{jobv1.State_STATE_OFFLINE, jobv1.State_STATE_DENIED, jobv1.State_STATE_SKIPPED}
	if r.Exit != nil || slices.Contains(untouched, r.GetState()) {
		settle(steps, notDone, r.GetReason())
	} else {
		settle(steps, notTold, cmp.Or(r.GetReason(), "the machine did not report the end in time"))
	}
	for _, step := range steps {
		kind, subject := action.Erased, step.GetSubject()
		if step.GetWhat() == "lock" {
			kind, subject = action.Locked, action.Accounts
			var names []string
			for _, c := range r.GetChanges() {
				if c.GetKind() == action.Account {
					names = append(names, c.GetSubject())
				}
			}
			step.Subject = strings.Join(names, ", ")
		}
		for line := range strings.Lines(string(r.GetStderr())) {
			if why, ok := strings.CutPrefix(line, subject+": "); ok {
				step.Outcome, step.Detail = notDone, strings.ToValidUTF8(strings.TrimSpace(why), "?")
			}
		}
		for _, c := range r.GetChanges() {
			if c.GetKind() == kind && c.GetSubject() == subject {
				step.Outcome, step.Detail = done, c.GetAfter()
			}
		}
	}
}
