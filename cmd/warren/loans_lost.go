package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
	"warren/node/fault"
)

type lostMachineJSON struct {
	// Device is the member's ID. It and `name` are empty if the component stands for no member.
	Device  string `json:"device"`
	Name    string `json:"name"`
	Private bool   `json:"private"`
	// Component is the ID of the machine's row in the register.
	Component string `json:"component"`
	// Job is the ID of the job that locks and erases, if one was started.
	Job    string `json:"job"`
	DryRun bool   `json:"dry_run"`
	// Complete means that every step is done. It is false where only locking or erasing has failed, although
	// the exit code is 0 then.
	Complete bool           `json:"complete"`
	Steps    []lostStepJSON `json:"steps"`
}

type lostStepJSON struct {
	// What is `lock`, `erase`, `revoke`, `cancel` (an invite) or `mark`.
	What string `json:"what"`
	// Subject is the folder, the invite, or the accounts that were locked.
	Subject string `json:"subject"`
	// Outcome is `planned`, `done`, `not done` or `unknown`.
	Outcome string `json:"outcome"`
	Detail  string `json:"detail"`
}

func newLoansLost(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lost DEVICE|COMPONENT",
		Short: "Lock, erase and revoke a lost machine",
		Long: `Deal with a lost machine in one action. If it can be reached, it first locks its
accounts, ends their logins and erases the named folders. Then it is revoked in
any case, and its component and loan are marked as lost. The command says what
was done and what was not. None of it can be undone from here.

A private machine is only revoked. Links are not followed, and other file
systems are not entered. Files are deleted, not overwritten.`,
		Example:           "  warren loans lost lt-042 --erase /home/zofia --dry-run\n  warren loans lost lt-043 --erase 'C:\\Users\\ben'",
		Args:              exactArgs("DEVICE or COMPONENT"),
		ValidArgsFunction: a.completeRowOf(book.Components),
	}
	req := &registerv1.LostRequest{}
	f := cmd.Flags()
	customer := a.registerCustomerFlag(cmd)
	wait := span(2 * time.Minute)
	f.StringArrayVar(&req.Erase, "erase", nil, "erase this `folder` on the machine; repeatable")
	f.Var(&wait, "wait", "how long the machine may take before it is revoked")
	dry := f.Bool("dry-run", false, "only say what would be done")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if wait < span(time.Second) || wait > span(time.Hour) {
			return fault.New(fault.Invalid, "--wait must be between 1s and 1h").Try("--wait 5m")
		}
		for _, folder := range req.GetErase() {
			if validText(folder) != folder {
				return badFlag("erase", folder, "UTF-8").Try("the folder above it")
			}
		}
		req.Name = validText(args[0])
		req.Customer = validText(*customer)
		req.WaitSeconds = wholeSeconds(wait)
		req.DryRun = true
		r, err := c.Loans.Lost(ctx, req)
		if err != nil {
			return err
		}
		if r.GetDevice() != "" {
			a.sayCustomersOf(ctx, c, r.GetDevice())
		}
		a.sayFreshness(r.GetFreshness())
		if *dry {
			defer a.say("Dry run: nothing was done.")
			return a.printLost(r, true)
		}
		question := fmt.Sprintf("Mark %s as lost?", printable(oneLine(r.GetComponent().GetName())))
		if r.GetDevice() != "" {
			question = fmt.Sprintf("Do this to the device %s (%s), for good?", r.GetName(), short(r.GetDevice()))
		}
		if !a.yes {
			for _, step := range r.GetSteps() {
				words := lostWords(r, step)
				a.say("  %s", printable(strings.TrimSuffix(words[0]+": "+words[1]+"; "+words[2], "; ")))
			}
		}
		if err := a.confirm(question); err != nil {
			return err
		}
		req.Device = r.GetDevice()
		req.DryRun = false
		if r, err = c.Loans.Lost(ctx, req); err != nil {
			return err
		}
		if err := a.printLost(r, false); err != nil {
			return err
		}
		return lostFailure(r)
	})
	return cmd
}

// lostWords are a step, its outcome and its detail.
func lostWords(r *registerv1.LostResponse, step *registerv1.LostStep) []string {
	what := step.GetWhat() + " " + step.GetSubject()
	switch step.GetWhat() {
	case "lock":
		what = "lock the accounts"
		if step.GetSubject() != "" {
			what += " (" + step.GetSubject() + ")"
		}
	case "revoke":
		what = "revoke " + cmp.Or(r.GetName(), "it")
		if r.GetTechnician() {
			what += " and its technician"
		}
	case "cancel":
		what = "revoke the invite " + step.GetSubject()
	case "mark":
		what = "mark " + cmp.Or(oneLine(r.GetComponent().GetName()), "it") + " as lost"
	}
	return []string{what, step.GetOutcome(), step.GetDetail()}
}

func (a *app) printLost(r *registerv1.LostResponse, dry bool) error {
	if !a.json {
		return a.table([]string{"STEP", "OUTCOME", "DETAIL"}, mapped(r.GetSteps(), func(s *registerv1.LostStep) []string { return lostWords(r, s) }))
	}
	// JSON of loans lost.
	return a.printJSON(lostMachineJSON{
		Device: r.GetDevice(), Name: r.GetName(), Private: r.GetPrivate(), Component: r.GetComponent().GetId(), Job: r.GetJob(), DryRun: dry,
		Complete: !slices.ContainsFunc(r.GetSteps(), func(s *registerv1.LostStep) bool { return s.GetOutcome() != "done" }),
		Steps: mapped(r.GetSteps(), func(s *registerv1.LostStep) lostStepJSON {
			return lostStepJSON{What: s.GetWhat(), Subject: s.GetSubject(), Outcome: s.GetOutcome(), Detail: s.GetDetail()}
		}),
	})
}

// lostFailure is the error where repeating the command could do more. A machine that was not
// locked or erased before its revocation never will be.
func lostFailure(r *registerv1.LostResponse) error {
	for _, step := range r.GetSteps() {
		possible := map[string]bool{"revoke": r.GetDevice() != "", "mark": r.GetComponent() != nil}
		if possible[step.GetWhat()] && step.GetOutcome() != "done" {
			again := cmp.Or(r.GetComponent().GetId(), r.GetName())
			if r.GetComponent().GetAutomatic() && step.GetWhat() == "mark" { // its row has gone with the member
				again = r.GetName()
			}
			return fault.New(fault.Unavailable, "could not %s", printable(lostWords(r, step)[0])).Try("warren loans lost %s, once a controller answers", again)
		}
	}
	return nil
}
