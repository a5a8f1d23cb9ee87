package runner

import (
	"context"
	"errors"
	"strconv"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// act is work for a run on a device without an agent. It starts no process here.
func (a *attempt) act(ctx context.Context) *jobv1.Result {
	device := a.job.Polled
	options := a.job.Work.GetAction().GetOptions()
	switch {
	case a.run.GetSent() || a.run.GetBoot() != a.boot:
		return outcome(failed, "warren device "+device.GetName()+", and then again if it is still needed",
			"interrupted: the poller %s was restarted, so the command may or may not have reached the device", a.cfg.Name())
	case a.run.GetStop() != nil:
		return a.run.GetStop()
	case a.refusal != nil:
		return refused(a.refusal)
	case a.job.Expired(a.now()):
		return expired()
	}
	limited, stop := context.WithTimeout(ctx, a.job.Timeout())
	defer stop()
	delay, _ := strconv.Atoi(options["delay"]) // the action's Check has seen it
	select {
	case why := <-a.stop:
		return why
	case <-limited.Done():
	case <-time.After(time.Duration(delay) * time.Second):
	}
	if ctx.Err() != nil {
		return nil
	}
	if limited.Err() != nil {
		return outcome(failed, "a longer --timeout", job.TimedOut)
	}
	if err := a.record(true, func(run *jobv1.LedgerRun) { run.Sent = true }); err != nil {
		return a.unrecorded(err)
	}
	// A cancellation no longer ends it: the result has to say what became of the command.
	said, err := a.cfg.Act(limited, a.job.Author.Key, device.GetDevice(), job.PolledAction(a.job.Work))
	switch {
	case err != nil && ctx.Err() != nil:
		return nil
	case err != nil:
		end := outcome(failed, "warren sources test "+device.GetName(), "%v", err)
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			return refused(refusal)
		}
		a.orderly = true
		end.Exit = new(int32(1))
		return end
	case options["message"] != "":
		said += " The message was shown to nobody, since the device has no agent."
	}
	if output, err := newSpool(a.run, ringOf(a.run)); err == nil { // else the result goes without
		a.show(output)
		output.write(stdout, []byte(said+"\n"), nil)
	}
	return exited(0)
}

// siblings are the entries of a job: this machine's own, and those of the devices that
// it acts on. Runner.mu is held.
func (l *ledger) siblings(id job.ID) (out []*entry) {
	for _, e := range l.entries {
		if e.job() == id {
			out = append(out, e)
		}
	}
	return out
}

// job is the ID of the entry's job.
func (e *entry) job() (id job.ID) {
	copy(id[:], e.GetId())
	copy(id[:], e.GetOf())
	return id
}
