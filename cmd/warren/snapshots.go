package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

type progressStream = rpc.Stream[snapshotv1.Progress]

// formatByteCount formats a number of bytes that a machine has reported. A negative number counts as 0.
func formatByteCount(n int64) string { return size(uint64(max(0, n))) }

func formatSeconds(n int64) string { return spanWords(time.Duration(n) * time.Second) }

// stampOrNull formats a time in Unix milliseconds for JSON. The time 0 means never, and becomes null.
func stampOrNull(ms int64) *string {
	if ms == 0 {
		return nil
	}
	return new(stamp(millis(ms)))
}

type snapshotJSON struct {
	Device string `json:"device"`
	Plan   string `json:"plan"`
	// State is one of [the states of a backup](backups.md#what-the-states-mean).
	State string `json:"state"`
	// LastBackup and `last_verified` are null for never, and where the store has not said what it holds.
	LastBackup   *string `json:"last_backup"`
	LastVerified *string `json:"last_verified"`
	Reason       string  `json:"reason"`
	// Due is when the backup becomes overdue, or null for never.
	Due *string `json:"due"`
	// Files, like the other numbers, is 0 for unknown or none.
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
	// ShrunkFrom is the earlier size in bytes of
	// [a backup that has shrunk](backups.md#a-backup-that-has-shrunk).
	ShrunkFrom        int64  `json:"shrunk_from"`
	StoredBytes       int64  `json:"stored_bytes"`
	RestoreSeconds    int64  `json:"restore_seconds"`
	MaxAgeSeconds     int64  `json:"max_age_seconds"`
	MaxRestoreSeconds int64  `json:"max_restore_seconds"`
	Customer          string `json:"customer"`
	Store             string `json:"store"`
	Location          string `json:"location"`
	// Retired means that no plan continues these backups.
	Retired bool `json:"retired"`
	// ID is the machine's ID.
	ID string `json:"id"`
	// InheritedBy is the ID of the member that [has replaced the machine](restore.md#after-a-reinstall).
	InheritedBy string `json:"inherited_by"`
}

func newSnapshotJSON(row *snapshotv1.Row) snapshotJSON {
	return snapshotJSON{
		Device:            row.GetDevice(),
		Plan:              row.GetPlan(),
		State:             row.GetState(),
		LastBackup:        stampOrNull(row.GetLastBackup()),
		LastVerified:      stampOrNull(row.GetLastVerified()),
		Reason:            row.GetReason(),
		Due:               stampOrNull(row.GetDue()),
		Files:             row.GetFiles(),
		Bytes:             row.GetBytes(),
		ShrunkFrom:        row.GetShrunkFrom(),
		StoredBytes:       row.GetStoredBytes(),
		RestoreSeconds:    row.GetRestoreSeconds(),
		MaxAgeSeconds:     row.GetMaxAgeSeconds(),
		MaxRestoreSeconds: row.GetMaxRestoreSeconds(),
		Customer:          row.GetCustomer(),
		Store:             row.GetStore(),
		Location:          row.GetLocation(),
		Retired:           row.GetRetired(),
		ID:                row.GetNode(),
		InheritedBy:       row.GetHeir(),
	}
}

func newSnapshots(a *app) *cobra.Command {
	var req snapshotv1.ListRequest
	cmd := &cobra.Command{
		Use:   "snapshots [SELECTOR]...",
		Short: "Back up machines, and restore them",
		Long: `List how the backups of machines stand. A backup is ok only if it is recent and
complete, and its store has lately checked all data and restored samples.

To begin, add a store and a plan. warren backup is for a controller's own state.
Give the tag backup-elsewhere to machines that are backed up in another way.`,
		Example: `  warren snapshots stores add nas --on nas-1 --dir /srv/backups
  warren snapshots plans add files tag:server --path /srv --store nas
  warren snapshots take tag:server
  warren snapshots restore web-1 /srv/shop --to web-1:/tmp/restored`,
		Args: cobra.ArbitraryArgs, ValidArgsFunction: a.completeSelector,
	}
	cmd.Flags().BoolVar(&req.Retired, "all", false, "also backups that no plan continues")
	a.addPlanFlag(cmd, &req.Plan)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Selector = mapped(args, validText)
		list, err := c.Snapshots.List(ctx, &req)
		if err != nil {
			return err
		}
		if list.GetWithoutController() {
			a.say("warning: no controller answers, so this is what the machines in reach say")
		}
		if servers := list.GetUnplanned(); len(servers) > 0 && !a.json {
			defer a.say("If a server is backed up in another way, give it the tag backup-elsewhere.")
			defer a.say("warning: no plan covers %s: %s", count(uint64(len(servers)), "server"), printable(strings.Join(mapped(servers, (*snapshotv1.Server).GetDevice), ", ")))
		}
		switch {
		case a.json:
			// JSON of snapshots.
			return a.printJSON(nonNil(mapped(list.GetRows(), newSnapshotJSON)))
		case len(list.GetRows()) == 0:
			machines := "these machines"
			if len(args) == 0 {
				machines = "a machine that you may see"
			}
			a.say("No backup plan covers %s. An admin adds one with: %s snapshots plans add", machines, a.self())
			return nil
		}
		return a.printSnapshotTable(list.GetRows())
	})
	cmd.AddCommand(newSnapshotsTake(a), newSnapshotsVerify(a), newSnapshotsAccept(a), newSnapshotsFiles(a), newSnapshotsRestore(a), newSnapshotStores(a), newSnapshotPlans(a), newSnapshotsKey(a), newSnapshotsDelete(a))
	return cmd
}

// printSnapshotTable prints the rows, and then remarks on those that need attention.
func (a *app) printSnapshotTable(rows []*snapshotv1.Row) error {
	headings := []string{"DEVICE", "PLAN", "STATE", "LAST BACKUP", "VERIFIED", "SIZE", "RESTORE"}
	lines := mapped(rows, snapshotCells)
	if slices.ContainsFunc(rows, (*snapshotv1.Row).GetRetired) { // several machines may have had one name
		headings = append(headings, "ID", "INHERITED BY")
		for i, row := range rows {
			lines[i] = append(lines[i], fmt.Sprintf("%.8s", row.GetNode()), fmt.Sprintf("%.8s", cmp.Or(row.GetHeir(), "-")))
		}
	}

	err := a.table(headings, lines)
	for _, row := range rows {
		for _, remark := range snapshotRemarks(row) {
			a.say("%s", printable(row.GetDevice()+", "+row.GetPlan()+": "+remark))
		}
	}
	return err
}

// snapshotCells returns a row's line in the table of backups.
func snapshotCells(row *snapshotv1.Row) []string {
	state := row.GetState()
	if row.GetRetired() {
		state = "retired, in " + row.GetStore()
	} else if state == "ok" && row.GetShrunkFrom() != 0 { // from an older controller
		state = "shrunk"
	}
	backupSize := "-"
	if row.GetLastBackup() != 0 {
		backupSize = formatByteCount(row.GetBytes())
	}
	restoreTime := "-"
	if row.GetRestoreSeconds() != 0 {
		restoreTime = "~" + formatSeconds(row.GetRestoreSeconds())
	}
	noTime := "never"
	if row.GetUnreported() {
		noTime = "unknown"
	}
	toTheMinute := func(ms int64) string {
		const layout = "2006-01-02 15:04"
		text := clock(millis(ms))
		if text == "" {
			return noTime
		}
		return text[:min(len(text), len(layout))]
	}
	return []string{row.GetDevice(), row.GetPlan(), state, toTheMinute(row.GetLastBackup()), toTheMinute(row.GetLastVerified()), backupSize, restoreTime}
}

// snapshotRemarks says what is wrong with a row's backups. Being retired is nothing wrong.
func snapshotRemarks(row *snapshotv1.Row) (remarks []string) {
	if row.GetRetired() && !row.GetMisplaced() {
		return nil
	}
	if row.GetReason() != "" {
		remarks = append(remarks, row.GetReason())
	}
	if row.GetShrunkFrom() != 0 {
		remarks = append(remarks, fmt.Sprintf("%s; if no data was lost: warren snapshots accept %s --plan %s", shrinkage(row), row.GetDevice(), row.GetPlan()))
	}
	if target := row.GetMaxRestoreSeconds(); target != 0 && row.GetRestoreSeconds() > target {
		remarks = append(remarks, fmt.Sprintf("a restore would take longer than the plan's %s", formatSeconds(target)))
	}
	return remarks
}

func (a *app) addPlanFlag(cmd *cobra.Command, plan *string) {
	cmd.Flags().StringVar(plan, "plan", "", "only this plan")
	a.completeFlagWith(cmd, "plan", planNames)
}

// completeFlagWith completes the value of a flag with the names that list gets from the node.
func (a *app) completeFlagWith(cmd *cobra.Command, flag string, list func(context.Context, *client.Local) []string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, word string) ([]string, cobra.ShellCompDirective) { // the flag exists
		return a.completing(list)(cmd, nil, word)
	})
}

// followBackupProgress opens a stream of progress, and reads it to its end. On a terminal it shows a
// progress line that begins with activity, such as "Restoring". It returns the outcomes, which are the
// last messages of each machine and plan, with the whole list of failures. Without --json it also passes
// each to sayOutcome as it arrives.
// If the technician's key is locked, it unlocks the key and opens the stream again.
func (a *app) followBackupProgress(ctx context.Context, c *client.Local, activity string, open func() (*progressStream, error), sayOutcome func(*snapshotv1.Progress)) (outcomes []*snapshotv1.Progress, _ error) {
	stream, err := open()
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	meter := &copyMeter{out: a.err}
	clearLine := func() { meter.replace("", false) }
	running := map[string]*snapshotv1.Progress{} // by machine and plan
	var failures []*snapshotv1.Failure
	for stream.Receive() {
		progress := stream.Msg()
		failures = append(failures, progress.GetFailures()...)
		key := progress.GetDevice() + " " + progress.GetPlan()
		if progress.GetState() != "" { // only an outcome has a state
			progress.Failures = failures
			delete(running, key)
			clearLine()
			outcomes = append(outcomes, progress)
			if !a.json {
				sayOutcome(progress)
			}
		} else {
			running[key] = progress
			if waitingFor := progress.GetReason(); waitingFor != "" && !a.json {
				clearLine()
				a.say("%s: %s ...", printable(progress.GetDevice()+", "+progress.GetPlan()), printable(waitingFor))
			}
		}
		if len(running) > 0 && isTerminal(a.err) {
			meter.replace(backupProgressLine(activity, running), true)
		}
	}
	clearLine()
	if err := stream.Err(); err != nil && fault.Of(err).Reason == client.Locked && c.Unlock != nil {
		if err := c.Unlock(ctx); err != nil {
			return nil, err
		}
		return a.followBackupProgress(ctx, c, activity, open, sayOutcome)
	}
	return outcomes, stream.Err()
}

// backupProgressLine sums the running work up in one line.
func backupProgressLine(activity string, running map[string]*snapshotv1.Progress) string {
	var done, total int64
	for _, progress := range running {
		done += progress.GetBytes()
		total += max(progress.GetBytes(), progress.GetTotalBytes())
	}
	line := activity
	if total > 0 {
		line += fmt.Sprintf(": %s of %s", formatByteCount(done), formatByteCount(total))
	}
	return line + " ..."
}

type snapshotResultJSON struct {
	Device string `json:"device"`
	Plan   string `json:"plan"`
	// State is `ok`, `partial`, `unverified` or `failed`.
	State  string `json:"state"`
	Reason string `json:"reason"`
	Files  int64  `json:"files"`
	Bytes  int64  `json:"bytes"`
}

func newSnapshotResultJSON(outcome *snapshotv1.Progress) snapshotResultJSON {
	return snapshotResultJSON{
		Device: outcome.GetDevice(), Plan: outcome.GetPlan(), State: outcome.GetState(), Reason: outcome.GetReason(),
		Files: outcome.GetFiles(), Bytes: outcome.GetBytes(),
	}
}

// planWorkCommand completes cmd as a command that starts work on every plan of the selected machines.
// activity names the work in the progress line, and pastTense in the line about a success. If any
// plan fails, the command exits with the lowest exit code among the failures.
func (a *app) planWorkCommand(cmd *cobra.Command, activity, pastTense string, start func(context.Context, *client.Local, *snapshotv1.ListRequest) (*progressStream, error)) *cobra.Command {
	var req snapshotv1.ListRequest
	a.addPlanFlag(cmd, &req.Plan)
	cmd.Args = upTo(1<<20, "SELECTOR")
	cmd.ValidArgsFunction = a.completeSelector
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Selector = mapped(args, validText)
		open := func() (*progressStream, error) { return start(ctx, c, &req) }
		sayOutcome := func(outcome *snapshotv1.Progress) { a.sayPlanOutcome(outcome, pastTense) }
		outcomes, err := a.followBackupProgress(ctx, c, activity, open, sayOutcome)
		if err != nil {
			return err
		}
		slices.SortFunc(outcomes, func(x, y *snapshotv1.Progress) int {
			return cmp.Or(cmp.Compare(x.GetDevice(), y.GetDevice()), cmp.Compare(x.GetPlan(), y.GetPlan()))
		})
		if a.json {
			// JSON of snapshots take, snapshots verify.
			if err := a.printJSON(nonNil(mapped(outcomes, newSnapshotResultJSON))); err != nil {
				return err
			}
		}
		var failureCodes []uint32
		for _, outcome := range outcomes {
			if outcome.GetCode() != 0 {
				failureCodes = append(failureCodes, outcome.GetCode())
			}
		}
		if len(failureCodes) > 0 {
			return exitCode(slices.Min(failureCodes))
		}
		return nil
	})
	return cmd
}

// sayPlanOutcome tells how a backup or a verification of one plan on one machine has ended.
func (a *app) sayPlanOutcome(outcome *snapshotv1.Progress, pastTense string) {
	subject := printable(outcome.GetDevice() + ", " + outcome.GetPlan())
	if outcome.GetState() != "ok" {
		a.say("%s: %s: %s", subject, printable(outcome.GetState()), printable(outcome.GetReason()))
		return
	}
	a.say("%s: %s %s with %s.", subject, pastTense, count(uint64(max(0, outcome.GetFiles())), "file"), formatByteCount(outcome.GetBytes()))
	if outcome.GetReason() != "" {
		a.say("warning: %s: %s", subject, printable(outcome.GetReason()))
	}
}

func newSnapshotsTake(a *app) *cobra.Command {
	var forgetMounts bool
	cmd := a.planWorkCommand(&cobra.Command{
		Use:   "take SELECTOR...",
		Short: "Back up now, and wait for the result",
		Long: `Run the plans of the selected machines now. It needs the right to run commands
there. The exit code is 0 only if every backup is complete.`,
		Example: "  warren snapshots take web-1\n  warren snapshots take tag:server --plan files",
	}, "Backing up", "backed up", func(ctx context.Context, c *client.Local, req *snapshotv1.ListRequest) (*progressStream, error) {
		req.ForgetMounts = forgetMounts
		return rpc.Open(c.Snapshots.Take(ctx, req))
	})
	cmd.Flags().BoolVar(&forgetMounts, "forget-mounts", false, "no longer expect the disks that are not mounted now")
	return cmd
}

func newSnapshotsVerify(a *app) *cobra.Command {
	return a.planWorkCommand(&cobra.Command{
		Use:   "verify SELECTOR...",
		Short: "Check all data, and restore samples",
		Long: `Have the stores read all data of the selected machines, and restore samples of
the last backup to compare their hashes. If that passes, they remove the backups
that the plan no longer keeps. Stores also do this by themselves, once a week
unless the plan says otherwise.`,
		Example: "  warren snapshots verify web-1",
	}, "Verifying", "verified a backup of", func(ctx context.Context, c *client.Local, req *snapshotv1.ListRequest) (*progressStream, error) {
		return rpc.Open(c.Snapshots.Verify(ctx, req))
	})
}
