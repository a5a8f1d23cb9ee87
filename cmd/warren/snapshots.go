package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

type progressStream = rpc.Stream[snapshotv1.Progress]

// bytesWords is size for a count that a machine has given.
func bytesWords(n int64) string { return size(uint64(max(0, n))) }

func secondsWords(n int64) string { return spanWords(time.Duration(n) * time.Second) }

// stampOrNull is a time in Unix milliseconds for scripts, and null for never.
func stampOrNull(ms int64) *string {
	if ms == 0 {
		return nil
	}
	return new(stamp(millis(ms)))
}

type snapshotJSON struct {
	Device            string  `json:"device"`
	Plan              string  `json:"plan"`
	State             string  `json:"state"`
	LastBackup        *string `json:"last_backup"`
	LastVerified      *string `json:"last_verified"`
	Reason            string  `json:"reason"`
	Due               *string `json:"due"`
	Files             int64   `json:"files"`
	Bytes             int64   `json:"bytes"`
	ShrunkFrom        int64   `json:"shrunk_from"`
	StoredBytes       int64   `json:"stored_bytes"`
	RestoreSeconds    int64   `json:"restore_seconds"`
	MaxAgeSeconds     int64   `json:"max_age_seconds"`
	MaxRestoreSeconds int64   `json:"max_restore_seconds"`
	Customer          string  `json:"customer"`
	Store             string  `json:"store"`
	Location          string  `json:"location"`
	Retired           bool    `json:"retired"`
}

func snapshotOf(r *snapshotv1.Row) snapshotJSON {
	return snapshotJSON{
		r.GetDevice(), r.GetPlan(), r.GetState(), stampOrNull(r.GetLastBackup()), stampOrNull(r.GetLastVerified()), r.GetReason(), stampOrNull(r.GetDue()),
		r.GetFiles(), r.GetBytes(), r.GetShrunkFrom(), r.GetStoredBytes(), r.GetRestoreSeconds(), r.GetMaxAgeSeconds(), r.GetMaxRestoreSeconds(),
		r.GetCustomer(), r.GetStore(), r.GetLocation(), r.GetRetired(),
	}
}

func newSnapshots(a *app) *cobra.Command {
	var req snapshotv1.ListRequest
	cmd := &cobra.Command{
		Use:   "snapshots [SELECTOR]...",
		Short: "Back up machines, and restore them",
		Long: `List how the backups of machines stand. A backup is ok only if it is recent and
complete, and its store has lately checked all data and restored samples.

To begin, add a store and a plan. warren backup is for a controller's own state.`,
		Example: `  warren snapshots stores add nas --on nas-1 --dir /srv/backups
  warren snapshots plans add files tag:server --path /srv --store nas
  warren snapshots take tag:server
  warren snapshots restore web-1 /srv/shop --to web-1:/tmp/restored`,
		Args: cobra.ArbitraryArgs, ValidArgsFunction: a.completeSelector,
	}
	cmd.Flags().BoolVar(&req.Retired, "all", false, "also backups that no plan continues")
	a.planFlag(cmd, &req.Plan)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Selector = mapped(args, validText)
		r, err := c.Snapshots.List(ctx, &req)
		if err != nil {
			return err
		}
		if r.GetWithoutController() {
			a.say("warning: no controller answers, so this is what the machines in reach say")
		}
		switch {
		case a.json:
			return a.printJSON(nonNil(mapped(r.GetRows(), snapshotOf)))
		case len(r.GetRows()) == 0:
			a.say("No backup plan covers %s. An admin adds one with: %s snapshots plans add", map[bool]string{true: "a machine that you may see", false: "these machines"}[len(args) == 0], a.self())
			return nil
		}
		return a.snapshotTable(r.GetRows())
	})
	cmd.AddCommand(newSnapshotsTake(a), newSnapshotsVerify(a), newSnapshotsFiles(a), newSnapshotsRestore(a), newSnapshotStores(a), newSnapshotPlans(a), newSnapshotsKey(a))
	return cmd
}

func (a *app) snapshotTable(rows []*snapshotv1.Row) error {
	err := a.table([]string{"DEVICE", "PLAN", "STATE", "LAST BACKUP", "VERIFIED", "SIZE", "RESTORE"}, mapped(rows, func(r *snapshotv1.Row) []string {
		state := r.GetState()
		bytes := "-"
		restore := "-"
		if r.GetRetired() {
			state = "retired, in " + r.GetStore()
		} else if state == "ok" && r.GetShrunkFrom() != 0 {
			state = "shrunk"
		}
		if r.GetLastBackup() != 0 {
			bytes = bytesWords(r.GetBytes())
		}
		if r.GetRestoreSeconds() != 0 {
			restore = "~" + secondsWords(r.GetRestoreSeconds())
		}
		const minutes = "2006-01-02 15:04"
		none := "never"
		if r.GetUnreported() {
			none = "unknown"
		}
		when := func(ms int64) string {
			text := clock(millis(ms))
			return cmp.Or(text[:min(len(text), len(minutes))], none)
		}
		return []string{r.GetDevice(), r.GetPlan(), state, when(r.GetLastBackup()), when(r.GetLastVerified()), bytes, restore}
	}))
	for _, r := range rows {
		remark := func(holds bool, format string, args ...any) {
			if holds && !r.GetRetired() {
				a.say("%s", printable(r.GetDevice()+", "+r.GetPlan()+": "+fmt.Sprintf(format, args...)))
			}
		}
		remark(r.GetReason() != "", "%s", r.GetReason())
		remark(r.GetShrunkFrom() != 0, "the backup has shrunk from %s to %s", bytesWords(r.GetShrunkFrom()), bytesWords(r.GetBytes()))
		remark(r.GetMaxRestoreSeconds() != 0 && r.GetRestoreSeconds() > r.GetMaxRestoreSeconds(), "a restore would take longer than the plan's %s", secondsWords(r.GetMaxRestoreSeconds()))
	}
	return err
}

func (a *app) planFlag(cmd *cobra.Command, plan *string) {
	cmd.Flags().StringVar(plan, "plan", "", "only this plan")
	a.completeFlagWith(cmd, "plan", planNames)
}

// completeFlagWith completes the value of a flag with what the node lists.
func (a *app) completeFlagWith(cmd *cobra.Command, flag string, list func(context.Context, *client.Local) []string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, word string) ([]string, cobra.ShellCompDirective) { // the flag exists
		return a.completing(list)(cmd, nil, word)
	})
}

// followBackups shows a stream's progress on a terminal, and gives the last message of each machine.
func (a *app) followBackups(ctx context.Context, c *client.Local, doing string, open func() (*progressStream, error), ended func(*snapshotv1.Progress)) (results []*snapshotv1.Progress, _ error) {
	stream, err := open()
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	meter, running := &copyMeter{out: a.err}, map[string]*snapshotv1.Progress{}
	for stream.Receive() {
		p := stream.Msg()
		running[p.GetDevice()+" "+p.GetPlan()] = p
		if p.GetState() != "" {
			delete(running, p.GetDevice()+" "+p.GetPlan())
			meter.replace("", false)
			results = append(results, p)
			if !a.json {
				ended(p)
			}
		}
		if p.GetState() == "" && p.GetReason() != "" && !a.json {
			meter.replace("", false)
			a.say("%s: %s ...", printable(p.GetDevice()+", "+p.GetPlan()), printable(p.GetReason()))
		}
		var bytes, total int64
		for _, p := range running {
			bytes += p.GetBytes()
			total += max(p.GetBytes(), p.GetTotalBytes())
		}
		if len(running) > 0 && isTerminal(a.err) {
			line := doing
			if total > 0 {
				line += fmt.Sprintf(": %s of %s", bytesWords(bytes), bytesWords(total))
			}
			meter.replace(line+" ...", true)
		}
	}
	meter.replace("", false)
	if err := stream.Err(); err != nil && fault.Of(err).Reason == client.Locked && c.Unlock != nil {
		if err := c.Unlock(ctx); err != nil {
			return nil, err
		}
		return a.followBackups(ctx, c, doing, open, ended)
	}
	return results, stream.Err()
}

type snapshotResultJSON struct {
	Device string `json:"device"`
	Plan   string `json:"plan"`
	State  string `json:"state"`
	Reason string `json:"reason"`
	Files  int64  `json:"files"`
	Bytes  int64  `json:"bytes"`
}

// onEachPlan makes cmd do work on every plan of the selected machines. It exits as the failure with
// the lowest exit code does.
func (a *app) onEachPlan(cmd *cobra.Command, doing, done string, work func(context.Context, *client.Local, *snapshotv1.ListRequest) (*progressStream, error)) *cobra.Command {
	var req snapshotv1.ListRequest
	a.planFlag(cmd, &req.Plan)
	cmd.Args, cmd.ValidArgsFunction = upTo(1<<20, "SELECTOR"), a.completeSelector
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Selector = mapped(args, validText)
		results, err := a.followBackups(ctx, c, doing, func() (*progressStream, error) { return work(ctx, c, &req) }, func(p *snapshotv1.Progress) {
			what := printable(p.GetDevice() + ", " + p.GetPlan())
			if p.GetState() == "ok" {
				a.say("%s: %s %s with %s.", what, done, count(uint64(max(0, p.GetFiles())), "file"), bytesWords(p.GetBytes()))
				if p.GetReason() != "" {
					a.say("warning: %s: %s", what, printable(p.GetReason()))
				}
			} else {
				a.say("%s: %s: %s", what, printable(p.GetState()), printable(p.GetReason()))
			}
		})
		slices.SortFunc(results, func(x, y *snapshotv1.Progress) int {
			return cmp.Or(cmp.Compare(x.GetDevice(), y.GetDevice()), cmp.Compare(x.GetPlan(), y.GetPlan()))
		})
		if err == nil && a.json {
			err = a.printJSON(nonNil(mapped(results, func(p *snapshotv1.Progress) snapshotResultJSON {
				return snapshotResultJSON{p.GetDevice(), p.GetPlan(), p.GetState(), p.GetReason(), p.GetFiles(), p.GetBytes()}
			})))
		}
		if codes := slices.DeleteFunc(mapped(results, (*snapshotv1.Progress).GetCode), func(code uint32) bool { return code == 0 }); err == nil && len(codes) > 0 {
			return exitCode(slices.Min(codes))
		}
		return err
	})
	return cmd
}

func newSnapshotsTake(a *app) *cobra.Command {
	return a.onEachPlan(&cobra.Command{
		Use:   "take SELECTOR...",
		Short: "Back up now, and wait for the result",
		Long: `Run the plans of the selected machines now. It needs the right to run commands
there. The exit code is 0 only if every backup is complete.`,
		Example: "  warren snapshots take web-1\n  warren snapshots take tag:server --plan files",
	}, "Backing up", "backed up", func(ctx context.Context, c *client.Local, req *snapshotv1.ListRequest) (*progressStream, error) {
		return rpc.Open(c.Snapshots.Take(ctx, req))
	})
}

func newSnapshotsVerify(a *app) *cobra.Command {
	return a.onEachPlan(&cobra.Command{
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
