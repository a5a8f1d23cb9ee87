package runner

import (
	"errors"
	"fmt"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/disk"
)

// newOutcome returns a partial result that says how a run has ended: its state, the formatted
// reason and a hint for the technician.
func newOutcome(state jobv1.State, hint, format string, args ...any) *jobv1.Result {
	return &jobv1.Result{State: state, Reason: strings.ToValidUTF8(fmt.Sprintf(format, args...), "?"), Hint: hint}
}

func exitResult(code int32) *jobv1.Result {
	end := &jobv1.Result{State: done}
	if code != 0 {
		end = newOutcome(failed, "", "exit code %d", code)
	}
	end.Exit = &code
	return end
}

func refusalResult(err error) *jobv1.Result {
	var refusal *Refusal
	hint := "warren policy show"
	switch {
	case errors.As(err, &refusal):
		hint = refusal.Hint
	case errors.Is(err, job.ErrOtherCustomer):
		hint = "warren script set NAME --shared, and then a new job"
	case errors.Is(err, job.ErrLeftCustomer):
		hint = "a new job for the machine's present customer"
	case errors.Is(err, job.ErrNeedsSecond):
		hint = "warren job approve, as another admin"
	case errors.Is(err, job.ErrNotTarget), errors.Is(err, job.ErrStranger):
		hint = "warren status on the machine, which may not have the latest records yet"
	case errors.Is(err, job.ErrInvalid):
		hint = "upgrade warren on the machine"
	}
	return newOutcome(denied, hint, "%v", err)
}

func expiredResult() *jobv1.Result {
	return newOutcome(skipped, "warren job again; if the job is new, check the machine's clock", "the job has expired")
}

func cancelledResult() *jobv1.Result { return newOutcome(cancelled, "", "the job was cancelled") }

func missedResult() *jobv1.Result {
	return newOutcome(offline, "--when-online, to catch up on missed runs; if the machine was on, check its clock", "the machine was off when the run was due")
}

func (r *Runner) interruptedResult(cause string) *jobv1.Result {
	return newOutcome(failed, "check what it has done with warren shell "+r.cfg.Name()+", then run it again", "interrupted: %s", cause)
}

// unrecordedResult is the outcome of a run that could not be written to the ledger on disk.
func (r *Runner) unrecordedResult(err error) *jobv1.Result {
	why := "the machine cannot record jobs"
	if disk.Unwritable(err) {
		why = "the machine's disk is full or read-only"
	}
	return newOutcome(failed, "warren shell "+r.cfg.Name()+", which needs no disk space",
		"not started: %s, and a job runs only once it is on record (%v)", why, err)
}

func (r *Runner) notStartedResult(err error) *jobv1.Result {
	hint := "warren shell " + r.cfg.Name()
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		hint = refusal.Hint
	}
	return newOutcome(failed, hint, "not started: %v", err)
}
