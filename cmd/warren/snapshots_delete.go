package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/client"
)

func newSnapshotsDelete(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete DEVICE",
		Short: "Delete all backups of a retired machine",
		Long: `Delete all backups of a machine that was revoked, from every store. This cannot
be undone. Each store checks that an admin has signed the request, and that the
machine has left the mesh.

If several machines have had the name, give the ID that warren snapshots --all
shows.`,
		Example:           "  warren snapshots delete old-pc --dry-run\n  warren snapshots delete 3fa85f64",
		Args:              exactArgs("DEVICE"),
		ValidArgsFunction: a.completeRetired,
	}
	dry := cmd.Flags().Bool("dry-run", false, "show what would happen, change nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		return a.deleteSnapshots(ctx, c, validText(args[0]), *dry)
	})
	return cmd
}

func (a *app) deleteSnapshots(ctx context.Context, c *client.Local, device string, dry bool) error {
	found, err := c.Snapshots.Delete(ctx, &snapshotv1.DeleteRequest{Device: device, DryRun: true})
	if err != nil {
		return err
	}
	for _, row := range found.GetRepositories() {
		a.say("Store %s has %s of %s (%.8s), last backed up at %s.", printable(row.GetStore()), formatByteCount(row.GetStoredBytes()),
			printable(row.GetDevice()), row.GetNode(), clock(millis(row.GetLastBackup())))
	}
	if heir := found.GetHeir(); heir != "" {
		a.say("warning: %s has inherited these backups, and could no longer restore from them.", heir)
	}

	outcome := "Would delete these backups."
	if !dry {
		if err := a.confirm("Delete these backups for good?"); err != nil {
			return err
		}
		a.say("Deleting. A store first lets a running restore or verification of them end.")
		if found, err = c.Snapshots.Delete(ctx, &snapshotv1.DeleteRequest{Device: device}); err != nil {
			return err
		}
		outcome = "Deleted these backups."
	}

	if a.json {
		// JSON of snapshots delete.
		return a.printJSON(map[string]any{"repositories": mapped(found.GetRepositories(), newSnapshotJSON), "dry_run": dry})
	}
	a.say("%s", outcome)
	return nil
}

// completeRetired offers the machines that have retired backups.
func (a *app) completeRetired(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	c, err := a.local()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()
	list, _ := c.Snapshots.List(ctx, &snapshotv1.ListRequest{Retired: true}) // without an answer nothing is offered
	for _, row := range list.GetRows() {
		if row.GetRetired() && len(args) == 0 {
			names = append(names, row.GetDevice())
		}
	}
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}
