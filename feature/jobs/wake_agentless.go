package jobs

import (
	"cmp"
	"context"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/node/client"
	"warren/node/fault"
)

func powerOnWork() *jobv1.Work {
	return &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: job.PowerOn}}}
}

// switchOnPolled switches on devices without an agent, with one job for all of them. If the
// selector matches only a single device, and that device is refused, the refusal is returned as an
// error.
func (js *Jobs) switchOnPolled(ctx context.Context, devices []job.Agentless, req *jobv1.WakeRequest, noMembersSelected bool) (out []*jobv1.WakeResult, _ error) {
	if len(devices) == 0 {
		return nil, nil
	}

	spec := &jobv1.Spec{Work: powerOnWork(), Terms: &jobv1.Terms{Reason: req.GetReason()}}
	d, err := js.draftWithSelector(ctx, spec, true, func(context.Context, *jobv1.Spec) (jobSelection, error) { return jobSelection{polled: devices}, nil })
	switch {
	case err != nil:
		return nil, err
	case d.preview.GetNeedsApproval():
		return nil, fault.Of(client.NeedsApproval(len(d.Polled))).Try("warren job create SELECTOR --agentless --action %s, which another admin then approves", job.PowerOn)
	case noMembersSelected && len(d.matches) == 1 && d.matches[0].refusal != nil:
		return nil, d.matches[0].refusal
	}

	results := d.preview.GetTargets()
	if !req.GetDryRun() {
		j, err := js.startDirect(ctx, d, nil)
		if err != nil {
			return nil, err
		}
		defer j.Cancel() // harmless once the job is over
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-j.Done():
		}
		results = j.Results(true)
	}

	for _, r := range results {
		result := &jobv1.WakeResult{Node: r.GetNode(), Device: r.GetDevice(), Job: r.GetJob(), Agentless: true, Done: strings.TrimSpace(validText(r.GetStdout()))}
		if poller := job.PollerOf(r.GetPolled()); !poller.IsZero() {
			result.Via = js.targetName(poller)
		}
		switch r.GetState() {
		case jobv1.State_STATE_QUEUED:
			result.State = jobv1.WakeState_WAKE_STATE_PLANNED
		case jobv1.State_STATE_DONE:
			result.State = jobv1.WakeState_WAKE_STATE_SENT
		default:
			result.State, result.Reason = jobv1.WakeState_WAKE_STATE_FAILED, cmp.Or(r.GetReason(), job.Word(r.GetState()))
			result.Hint = cmp.Or(r.GetHint(), "warren device "+r.GetDevice())
		}
		out = append(out, result)
	}
	return out, nil
}

func validText(b []byte) string { return strings.ToValidUTF8(string(b), "?") }
