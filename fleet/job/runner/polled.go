package runner

import (
	"context"
	"errors"
	"strconv"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// actOnDevice performs one attempt of a job on a device without an agent, such as rebooting a
// server. This machine, the device's poller, sends the command and starts no process. It returns
// the outcome, or nil if the node stops first.
func (a *attempt) actOnDevice(ctx context.Context) *jobv1.Result {
	device := a.job.Polled
	options := a.job.Work.GetAction().GetOptions()
	switch {
	case a.run.GetSent() || a.run.GetBoot() != a.boot: // the attempt began before a restart
		return newOutcome(failed, "warren device "+device.GetName()+", and then again if it is still needed",
			"interrupted: the poller %s was restarted, so the command may or may not have reached the device", a.cfg.Name())
	case a.run.GetStop() != nil:
		return a.run.GetStop()
	case a.refusal != nil:
		return refusalResult(a.refusal)
	case a.job.Expired(a.now()):
		return expiredResult()
	}

	limited, stop := context.WithTimeout(ctx, a.job.Timeout())
	defer stop()
	delay, _ := strconv.Atoi(options["delay"]) // validated by the action's Check
	select {
	case outcome := <-a.stop:
		return outcome
	case <-limited.Done():
	case <-time.After(time.Duration(delay) * time.Second):
	}
	if ctx.Err() != nil {
		return nil
	}
	if limited.Err() != nil {
		return newOutcome(failed, "a longer --timeout", job.TimedOut)
	}

	// Record on disk that the command may have been sent, so that a restart does not repeat it.
	if err := a.updateLedger(withSync, func(run *jobv1.LedgerRun) { run.Sent = true }); err != nil {
		return a.unrecordedResult(err)
	}

	// A cancellation no longer ends the attempt, since the result has to report the command's
	// outcome.
	message, err := a.cfg.Act(limited, a.job.Author.Key, device.GetDevice(), job.PolledAction(a.job.Work))
	switch {
	case err != nil && ctx.Err() != nil:
		return nil
	case err != nil:
		end := newOutcome(failed, "warren sources test "+device.GetName(), "%v", err)
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			return refusalResult(refusal)
		}
		a.endedNormally = true // allows a retry
		end.Exit = new(int32(1))
		return end
	case options["message"] != "":
		message += " The message was shown to nobody, since the device has no agent."
	}

	if output, err := newSpool(a.run, ringSizeOf(a.run)); err == nil { // otherwise the result has no output
		a.publishOutput(output)
		output.write(stdout, []byte(message+"\n"), nil)
	}
	return exitResult(0)
}

// entriesOfJob returns all ledger entries of a job: the entry for this machine, and the entries for
// the devices that it acts on. Runner.mu must be held.
func (l *ledger) entriesOfJob(id job.ID) (out []*entry) {
	for _, e := range l.entries {
		if e.jobID() == id {
			out = append(out, e)
		}
	}
	return out
}

// jobID returns the ID of the entry's job. An entry for devices has a derived Id, and the job's ID
// in the field Of, which is otherwise empty.
func (e *entry) jobID() (id job.ID) {
	copy(id[:], e.GetId())
	copy(id[:], e.GetOf())
	return id
}
