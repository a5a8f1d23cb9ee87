package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

func newControllersGiveUp(a *app) *cobra.Command {
	var recoveryFile string
	var dry bool
	cmd := &cobra.Command{
		Use:   "give-up",
		Short: "Let a restored controller go on without its members",
		Long: `Let a restored or recovered controller go on without the members that it waits
for. Until more than half of them have answered it takes no change, join or
renewal, because they may hold changes that are newer than its backup.

Machines, people and tags that only those members know of are lost with the
next change, and access that was withdrawn since the backup can be back. Run
this on the controller or on any member that reaches it.`,
		Example: "  warren controllers give-up\n  warren controllers give-up --recovery-key recovery.txt",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			req := &warrenv1.GiveUpRequest{DryRun: true}
			key, err := recoveryKey(recoveryFile)
			if err != nil {
				return err
			}
			if key != nil {
				req.Recovery = key.Seed()
			}
			r, err := c.Controllers.GiveUp(ctx, req)
			if err != nil {
				return err
			}

			names := printable(fault.FirstNames(r.GetMissing()))
			if r.GetWaited() && !dry {
				if err := a.confirm(fmt.Sprintf("Go on without %s, and lose the changes that only they hold?", names)); err != nil {
					return err
				}
				req.DryRun = false
				if _, err := c.Controllers.GiveUp(ctx, req); err != nil {
					return err
				}
			}

			switch {
			case a.json:
				// JSON of controllers give-up: `missing` names the members that had not answered.
				return a.printJSON(map[string]any{"waited": r.GetWaited(), "missing": nonNil(r.GetMissing()), "dry_run": dry})
			case !r.GetWaited():
				a.say("The controller waits for nobody.")
			case dry:
				a.say("The controller would go on without %s.", names)
			default:
				a.say("The controller goes on without %s.", names)
				a.say("Check warren policy show, warren technicians and warren invites for access that was withdrawn since the backup.")
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&recoveryFile, "recovery-key", "", "file with the mesh's recovery key, needed if no admin works from this machine")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	return cmd
}

// awaitRestoredController returns an error if the controller was restored, and its members do not
// answer within the time that running ones need. recovery is the seed of the recovery key.
func awaitRestoredController(ctx context.Context, c *client.Local, recovery []byte) error {
	const reconnectTime = 20 * time.Second
	for deadline := time.Now().Add(reconnectTime); ; {
		r, _ := c.Controllers.GiveUp(ctx, &warrenv1.GiveUpRequest{Recovery: recovery, DryRun: true}) // the caller meets any error itself
		if !r.GetWaited() {
			return nil
		}
		if time.Now().After(deadline) || !retry.Pause(ctx, time.Second/2) {
			return fault.New(fault.Unavailable, "the controller was restored, and waits for %s", fault.FirstNames(r.GetMissing())).
				Try("start them; if they are lost, warren controllers give-up --recovery-key FILE").Because("awaiting-members")
		}
	}
}
