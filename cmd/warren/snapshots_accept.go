package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

func newSnapshotsAccept(a *app) *cobra.Command {
	var req snapshotv1.ListRequest
	cmd := &cobra.Command{
		Use:   "accept SELECTOR...",
		Short: "Accept that a backup has become much smaller",
		Long: `Declare that the backups of the selected machines which have shrunk are meant to
be that small. Their state and their alert end, and the last backups from before
expire as the plan says. It needs the right to run commands on the machines.`,
		Example:           "  warren snapshots accept web-1 --dry-run\n  warren snapshots accept web-1 --plan files",
		Args:              upTo(1<<20, "SELECTOR"),
		ValidArgsFunction: a.completeSelector,
	}
	a.addPlanFlag(cmd, &req.Plan)
	dry := cmd.Flags().Bool("dry-run", false, "show what would happen, change nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Selector = mapped(args, validText)
		return a.acceptShrunkBackups(ctx, c, &req, *dry)
	})
	return cmd
}

func (a *app) acceptShrunkBackups(ctx context.Context, c *client.Local, req *snapshotv1.ListRequest, dry bool) error {
	list, err := c.Snapshots.List(ctx, req)
	if err != nil {
		return err
	}
	rows := slices.DeleteFunc(list.GetRows(), func(row *snapshotv1.Row) bool { return row.GetShrunkFrom() == 0 })
	if len(rows) == 0 {
		ofPlan := onlyIf(req.GetPlan() != "", " under a plan named "+shellword.Quote(req.GetPlan()))
		return fault.New(fault.Conflict, "no backup of %.200s%.200s has shrunk", strings.Join(req.GetSelector(), " "), ofPlan).Try("warren snapshots")
	}
	for _, row := range rows {
		a.say("%s: %s.", printable(row.GetDevice()+", "+row.GetPlan()), shrinkage(row))
	}

	outcome := "Would accept the new size."
	if !dry {
		if err := a.confirm("Accept the new size, and let the backups from before expire?"); err != nil {
			return err
		}
		for _, row := range rows {
			_, err := c.Snapshots.Accept(ctx, &snapshotv1.AcceptRequest{Node: row.GetNode(), Plan: row.GetPlan(), LastBackup: row.GetLastBackup(), Bytes: row.GetBytes()})
			if err != nil {
				return fmt.Errorf("%s, %s: %w", printable(row.GetDevice()), printable(row.GetPlan()), err)
			}
		}
		outcome = "Accepted the new size."
	}

	if a.json {
		// JSON of snapshots accept: `backups` shows each backup as it was before the acceptance.
		return a.printJSON(map[string]any{"backups": mapped(rows, newSnapshotJSON), "dry_run": dry})
	}
	a.say("%s", outcome)
	return nil
}

func shrinkage(row *snapshotv1.Row) string {
	return fmt.Sprintf("the backup has shrunk from %s to %s", formatByteCount(row.GetShrunkFrom()), formatByteCount(row.GetBytes()))
}
