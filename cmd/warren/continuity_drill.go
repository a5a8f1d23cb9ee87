package main

import (
	"context"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/client"
)

func newContinuityDrill(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drill",
		Short: "Prove that a backup of the controllers opens",
		Long: `Fetch the newest backup that a controller has put into a store, open it with your
admin's key, verify it as warren restore would, and record that. Nothing is
restored. The continuity plan shows the last drill.

Without a store, members hold the backups, and the drill needs --recovery-key.`,
		Example: "  warren continuity drill\n  warren continuity drill --store nas\n  warren continuity drill --recovery-key recovery.txt",
		Args:    noArgs,
	}
	store := cmd.Flags().String("store", "", "the store to fetch it from")
	keyFile := cmd.Flags().String("recovery-key", "", "file with the mesh's recovery key, to open the backup with that")
	a.completeFlagWith(cmd, "store", storeNames)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		seed, err := recoverySeed(*keyFile)
		if err != nil {
			return err
		}
		r, err := c.Snapshots.Drill(ctx, &snapshotv1.DrillRequest{Store: validText(*store), Recovery: seed})
		if err != nil {
			return err
		}
		if r.GetNeedsRecoveryKey() {
			a.say("warning: no admin's key would survive the loss of the controllers. You would need the recovery key, to open this backup and for %s technicians recover. Check that you have it, or add an admin on another machine.", a.self())
		}
		if a.json {
			// JSON of continuity drill: `holder` names the member that held a backup outside a store.
			return a.printJSON(map[string]any{
				"time": stamp(millis(r.GetTime())), "store": r.GetStore(), "controller": r.GetController(), "made": stamp(millis(r.GetMade())),
				"machines": r.GetMachines(), "technicians": r.GetTechnicians(), "needs_recovery_key": r.GetNeedsRecoveryKey(), "holder": r.GetHolder(),
			})
		}
		where := "in store " + r.GetStore()
		if r.GetHolder() != "" {
			where = "on " + r.GetHolder()
		}
		a.say("The backup of controller %s %s opens. It was made at %s, and has %s and %s. The drill is recorded.", printable(r.GetController()), printable(where),
			clock(millis(r.GetMade())), count(uint64(r.GetMachines()), "machine"), count(uint64(r.GetTechnicians()), "technician"))
		return nil
	})
	return cmd
}
