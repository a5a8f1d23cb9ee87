package selftest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/patch"
	"warren/internal/rpc"
	"warren/node/client"
)

func (t *tester) script(ctx context.Context) (string, error) {
	word := rand.Text()
	language := "sh"
	script := &jobv1.Script{Name: "doctor.sh", Text: []byte("#!/bin/sh\necho " + word + "\n")}
	if t.onWindows() {
		language = "PowerShell"
		script = &jobv1.Script{Name: "doctor.ps1", Text: []byte("Write-Output '" + word + "'\n")}
	}
	printed, err := t.runJob(ctx, &jobv1.Work{What: &jobv1.Work_Script{Script: script}})
	if err == nil && !strings.Contains(printed, word) {
		err = fmt.Errorf("%s ended without the script's output", language)
	}
	return language + " ran a script", err
}

func (t *tester) updates(ctx context.Context) (string, error) {
	return t.runJob(ctx, &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: patch.Search}}})
}

// runJob runs work as warren run does, and returns its standard output. ctx has a deadline.
func (t *tester) runJob(ctx context.Context, work *jobv1.Work) (string, error) {
	deadline, _ := ctx.Deadline()
	spec := &jobv1.Spec{
		Selector: []string{t.device.GetId()}, User: t.userFor(ctx, "run"), Work: work,
		Terms: &jobv1.Terms{Reason: reason, TimeoutSeconds: uint32(max(time.Until(deadline).Seconds(), 1))},
	}

	// A job that is known to be refused is not started, since it would be listed as failed.
	if err := t.missingUsers[spec.GetUser()]; err != nil {
		return "", err
	}
	preview, err := t.Node.Runs.Preview(ctx, spec)
	if err != nil {
		return "", err
	}
	for _, target := range preview.GetTargets() {
		if target.GetState() == jobv1.State_STATE_DENIED {
			return "", judgeRun(target)
		}
	}

	stream, err := rpc.Open(t.Node.Runs.Run(ctx, &jobv1.RunRequest{Spec: spec}))
	if err != nil {
		return "", err
	}
	defer stream.Close()
	var printed, complaints output
	var result *jobv1.Result
	for stream.Receive() {
		update := stream.Msg().GetUpdate()
		printed.add(update.GetStdout())
		complaints.add(update.GetStderr())
		result = cmp.Or(update.GetResult(), result)
	}
	if result == nil || !client.RunOver(result.GetState()) {
		return "", cmp.Or(stream.Err(), errors.New("the job ended without a result"))
	}
	err = judgeRun(result)
	if err != nil && len(complaints) > 0 {
		err = fmt.Errorf("%w: %.400s", err, withoutAddresses(string(complaints)))
	}
	return string(printed), err
}

// judgeRun returns nil for a run that is done.
func judgeRun(r *jobv1.Result) error {
	if r.GetState() == jobv1.State_STATE_DONE {
		return nil
	}
	if r.GetState() == jobv1.State_STATE_DENIED {
		return skipped(r.GetReason())
	}
	return errors.New(cmp.Or(r.GetReason(), client.RunWord(r.GetState())))
}

// inventory judges what the machine has reported to the controllers.
func (t *tester) inventory(context.Context) (string, error) {
	if t.describeErr != nil {
		return "", t.describeErr
	}
	switch t.described.GetHit().GetInventoryState() { //nolint:exhaustive // the others say nothing more
	case fleetv1.InventoryState_INVENTORY_STATE_REPORTED:
		return judgeSections(t.described.GetInventory().GetUnread())
	case fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET:
		return "", errors.New("the machine has reported none; if it has just joined, test again in a minute")
	case fleetv1.InventoryState_INVENTORY_STATE_NOT_ASKED, fleetv1.InventoryState_INVENTORY_STATE_NOT_SHARED:
		return "", skipped("the machine's owner does not share it")
	case fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
		return "", skipped("the policy does not let you read it")
	}
	return "", skipped(cmp.Or(t.described.GetNoInventory(), "no controller has it"))
}

func judgeSections(unread []*fleetv1.UnreadSection) (string, error) {
	var failed, pending, unknown, others []string
	for _, s := range unread {
		switch s.GetCause() {
		case "failed":
			failed = append(failed, s.GetSection()+": "+s.GetReason())
		case "pending":
			pending = append(pending, s.GetSection())
		case "unsupported", "denied":
			others = append(others, s.GetSection()+" ("+s.GetCause()+")")
		default:
			unknown = append(unknown, s.GetSection())
		}
	}
	switch {
	case len(failed) > 0:
		return "", errors.New(strings.Join(failed, "; "))
	case len(pending) > 0:
		return "", skipped("the machine has not yet read " + strings.Join(pending, ", ") + "; test again in a few minutes")
	case len(unknown) > 0:
		return "", skipped("it lacks " + strings.Join(unknown, ", ") + " for a cause that this version does not know; upgrade warren here")
	case len(others) > 0:
		return "it was reported without " + strings.Join(others, ", "), nil
	}
	return "it was reported", nil
}
