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

func (t *tester) checkScript(ctx context.Context) (string, error) {
	token := rand.Text()
	language := "sh"
	script := &jobv1.Script{Name: "doctor.sh", Text: []byte("#!/bin/sh\necho " + token + "\n")}
	if t.isWindows() {
		language = "PowerShell"
		script = &jobv1.Script{Name: "doctor.ps1", Text: []byte("Write-Output '" + token + "'\n")}
	}

	stdout, err := t.runJob(ctx, &jobv1.Work{What: &jobv1.Work_Script{Script: script}})
	if err == nil && !strings.Contains(stdout, token) {
		err = fmt.Errorf("%s ended without the script's output", language)
	}
	return language + " ran a script", err
}

func (t *tester) checkUpdateSearch(ctx context.Context) (string, error) {
	return t.runJob(ctx, &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: patch.Search}}})
}

// runJob runs work as `warren run` does, and returns its standard output. ctx must have a deadline.
func (t *tester) runJob(ctx context.Context, work *jobv1.Work) (string, error) {
	deadline, _ := ctx.Deadline()
	spec := &jobv1.Spec{
		Selector: []string{t.device.GetId()}, User: t.userFor(ctx, "run"), Work: work,
		Terms: &jobv1.Terms{Reason: sessionReason, TimeoutSeconds: uint32(max(time.Until(deadline).Seconds(), 1))},
	}

	// Do not start a job that is known to be refused, because it would be listed as failed.
	if err := t.missingUsers[spec.GetUser()]; err != nil {
		return "", err
	}
	preview, err := t.Node.Runs.Preview(ctx, spec)
	if err != nil {
		return "", err
	}
	for _, target := range preview.GetTargets() {
		if target.GetState() == jobv1.State_STATE_DENIED {
			return "", runError(target)
		}
	}

	stream, err := rpc.Open(t.Node.Runs.Run(ctx, &jobv1.RunRequest{Spec: spec}))
	if err != nil {
		return "", err
	}
	defer stream.Close()

	var stdout, stderr outputHead
	var result *jobv1.Result
	for stream.Receive() {
		update := stream.Msg().GetUpdate()
		stdout.add(update.GetStdout())
		stderr.add(update.GetStderr())
		result = cmp.Or(update.GetResult(), result)
	}

	if result == nil || !client.RunOver(result.GetState()) {
		return "", cmp.Or(stream.Err(), errors.New("the job ended without a result"))
	}
	err = runError(result)
	if err != nil && len(stderr) > 0 {
		err = fmt.Errorf("%w: %.400s", err, redactAddresses(string(stderr)))
	}
	return string(stdout), err
}

// runError returns nil if a run has succeeded, a skipError if it was denied, and otherwise its
// failure.
func runError(r *jobv1.Result) error {
	if r.GetState() == jobv1.State_STATE_DONE {
		return nil
	}
	if r.GetState() == jobv1.State_STATE_DENIED {
		return skipError(r.GetReason())
	}
	return errors.New(cmp.Or(r.GetReason(), client.RunWord(r.GetState())))
}

// checkInventory checks the inventory that the machine has reported to the controllers.
func (t *tester) checkInventory(context.Context) (string, error) {
	if t.describeErr != nil {
		return "", t.describeErr
	}

	switch t.description.GetHit().GetInventoryState() { //nolint:exhaustive // the others say nothing more
	case fleetv1.InventoryState_INVENTORY_STATE_REPORTED:
		return checkUnreadSections(t.description.GetInventory().GetUnread())
	case fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET:
		return "", errors.New("the machine has reported none; if it has just joined, test again in a minute")
	case fleetv1.InventoryState_INVENTORY_STATE_NOT_ASKED, fleetv1.InventoryState_INVENTORY_STATE_NOT_SHARED:
		return "", skipError("the machine's owner does not share it")
	case fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
		return "", skipError("the policy does not let you read it")
	}
	return "", skipError(cmp.Or(t.description.GetNoInventory(), "no controller has it"))
}

// checkUnreadSections derives the inventory check's result from the sections that the machine has
// not read. A section that is unsupported or denied does not fail the check.
func checkUnreadSections(unread []*fleetv1.UnreadSection) (string, error) {
	var failed, pending, unknown, unavailable []string
	for _, s := range unread {
		switch s.GetCause() {
		case "failed":
			failed = append(failed, s.GetSection()+": "+s.GetReason())
		case "pending":
			pending = append(pending, s.GetSection())
		case "unsupported", "denied":
			unavailable = append(unavailable, s.GetSection()+" ("+s.GetCause()+")")
		default:
			unknown = append(unknown, s.GetSection())
		}
	}

	switch {
	case len(failed) > 0:
		return "", errors.New(strings.Join(failed, "; "))
	case len(pending) > 0:
		return "", skipError("the machine has not yet read " + strings.Join(pending, ", ") + "; test again in a few minutes")
	case len(unknown) > 0:
		return "", skipError("it lacks " + strings.Join(unknown, ", ") + " for a cause that this version does not know; upgrade warren here")
	case len(unavailable) > 0:
		return "it was reported without " + strings.Join(unavailable, ", "), nil
	}
	return "it was reported", nil
}
