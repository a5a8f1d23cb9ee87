package main

import (
	"context"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/recovery"
	"warren/node/statedir"
)

// wantedFlags adds --plan and --at, and gives the function that reads DEVICE [PATH]... with them.
func (a *app) wantedFlags(cmd *cobra.Command) func(args []string) (*snapshotv1.Wanted, error) {
	var plan string
	a.planFlag(cmd, &plan)
	at := cmd.Flags().String("at", "", "the last backup up to a day, a time, or 3d ago")
	cmd.ValidArgsFunction = a.completeArgs(devices)
	return func(args []string) (*snapshotv1.Wanted, error) {
		upTo, err := endOf(*at, time.Now())
		return &snapshotv1.Wanted{Device: validText(args[0]), Plan: validText(plan), At: upTo, Paths: mapped(args[1:], validText)}, err
	}
}

// endOf reads a past day, minute or second as its last millisecond, so that a backup is found by
// the time that a list shows for it.
func endOf(text string, now time.Time) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if ago, err := parseSpan(strings.TrimSuffix(text, " ago")); err == nil {
		return max(1, now.Add(-ago).UnixMilli()), nil
	}
	if day, err := time.ParseInLocation(time.DateOnly, text, now.Location()); err == nil {
		return max(1, day.AddDate(0, 0, 1).UnixMilli()-1), nil
	}
	for layout, lasts := range map[string]time.Duration{
		time.RFC3339: time.Second, time.DateTime: time.Second, "2006-01-02T15:04:05": time.Second, "2006-01-02 15:04": time.Minute, "2006-01-02T15:04": time.Minute,
	} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil && t.Nanosecond() == 0 {
			return max(1, t.Add(lasts).UnixMilli()-1), nil
		} else if err == nil {
			return max(1, t.UnixMilli()), nil
		}
	}
	return 0, badFlag("at", text, "a day or a time").Try("--at %s, --at '%s' or --at 3d", now.Format(time.DateOnly), now.Format("2006-01-02 15:04"))
}

type backupJSON struct {
	Time    string `json:"time"`
	Files   int64  `json:"files"`
	Bytes   int64  `json:"bytes"`
	Partial bool   `json:"partial"`
}

type backupEntryJSON struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Bytes    int64  `json:"bytes"`
	Modified string `json:"modified"`
}

func newSnapshotsFiles(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files DEVICE [PATH]",
		Short: "List a folder of a backup, or all backups of a machine",
		Long: `List a folder as it is in a machine's last backup, or in an earlier one. Dumps
are at the top. It needs the right to read the machine's files.`,
		Example: "  warren snapshots files web-1 /srv/shop --at 2026-11-01\n  warren snapshots files web-1 --times",
		Args:    upTo(2, "DEVICE"),
	}
	wanted, times := a.wantedFlags(cmd), cmd.Flags().Bool("times", false, "list the backups instead")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		w, err := wanted(args)
		if err != nil {
			return err
		}
		r, err := c.Snapshots.Browse(ctx, w)
		switch {
		case err != nil:
			return err
		case a.json:
			return a.printJSON(map[string]any{
				"time": fine(millis(r.GetTime())), "more": r.GetMore(),
				"entries": nonNil(mapped(r.GetEntries(), func(e *snapshotv1.Entry) backupEntryJSON {
					return backupEntryJSON{e.GetName(), e.GetType(), e.GetBytes(), stamp(millis(e.GetModified()))}
				})),
				"backups": nonNil(mapped(r.GetBackups(), func(b *snapshotv1.Backup) backupJSON {
					return backupJSON{fine(millis(b.GetTime())), b.GetFiles(), b.GetBytes(), b.GetPartial()}
				})),
			})
		case *times:
			return a.table([]string{"TIME", "FILES", "SIZE", "STATE"}, mapped(r.GetBackups(), func(b *snapshotv1.Backup) []string {
				return []string{clock(millis(b.GetTime())), fmt.Sprint(b.GetFiles()), bytesWords(b.GetBytes()), map[bool]string{true: "partial", false: "complete"}[b.GetPartial()]}
			}))
		}
		a.say("The backup of %s, one of %d:", clock(millis(r.GetTime())), len(r.GetBackups()))
		if r.GetMore() > 0 {
			a.say("%d more entries are not listed. They are restored with their folder.", r.GetMore())
		}
		return a.table([]string{"NAME", "SIZE", "MODIFIED"}, mapped(r.GetEntries(), func(e *snapshotv1.Entry) []string {
			name, bytes := e.GetName(), bytesWords(e.GetBytes())
			if e.GetType() == "dir" {
				name += "/"
				bytes = "-"
			} else if e.GetType() != "file" {
				bytes = e.GetType()
			}
			return []string{name, bytes, clock(millis(e.GetModified()))}
		}))
	})
	return cmd
}

func newSnapshotsRestore(a *app) *cobra.Command {
	var req snapshotv1.RestoreRequest
	cmd := &cobra.Command{
		Use:   "restore DEVICE [PATH]... --to DEVICE:DIR",
		Short: "Restore files, folders or everything",
		Long: `Restore from a machine's last backup, or from an earlier one, to the same or
another machine. Files get their whole paths below DIR, so DEVICE:/ puts them
back where they were. Files that exist are left alone, unless you give
--overwrite. All is fetched before anything is put in place, so DIR's disk needs
room for it.

It needs the right to read the files on the first machine, and to write them on
the second. An admin needs neither the first machine nor a controller.`,
		Example: `  warren snapshots restore web-1 /srv/shop --to web-1:/tmp/restored
  warren snapshots restore web-1 --at 2026-11-01 --to web-2:/ --overwrite`,
		Args: upTo(1<<20, "DEVICE"),
	}
	wanted, to := a.wantedFlags(cmd), cmd.Flags().String("to", "", "the machine and the folder to restore to")
	a.completeFlag(cmd, "to", devices)
	cmd.Flags().BoolVar(&req.Overwrite, "overwrite", false, "replace files that exist")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "find the backup and the paths, and write nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		req.Target, req.Dir, _ = strings.Cut(validText(*to), ":")
		if req.GetTarget() == "" || req.GetDir() == "" {
			return fault.New(fault.Invalid, "a restore needs a machine and a folder").Try("--to %s:/tmp/restored", printable(args[0]))
		}
		if req.Wanted, err = wanted(args); err != nil {
			return err
		}
		if req.GetOverwrite() || req.GetDryRun() {
			a.sayCustomersOf(ctx, c, req.GetTarget())
		}
		if req.GetOverwrite() && !req.GetDryRun() {
			if err := a.confirm("Replace files that exist in " + printable(*to) + "?"); err != nil {
				return err
			}
		}
		results, err := a.followBackups(ctx, c, "Restoring", func() (*progressStream, error) { return rpc.Open(c.Snapshots.Restore(ctx, &req)) }, func(p *snapshotv1.Progress) {
			a.sayRestored(p, printable(*to), req.GetDryRun())
			if len(args) > 1 && path.Clean(req.GetDir()) != "/" {
				a.say("Files keep their whole paths, as in %s.", printable(path.Join(req.GetDir(), restic.SnapshotPath(args[1]))))
			}
		})
		if err != nil || !a.json || len(results) == 0 {
			return err
		}
		p := results[0]
		return a.printJSON(map[string]any{
			"device": p.GetDevice(), "plan": p.GetPlan(), "time": fine(millis(p.GetTime())), "target": req.GetTarget(), "dir": req.GetDir(),
			"restored": p.GetFiles(), "bytes": p.GetBytes(), "skipped": p.GetSkipped(), "warning": p.GetReason(), "dry_run": req.GetDryRun(),
		})
	})
	return cmd
}

func (a *app) sayRestored(p *snapshotv1.Progress, to string, dry bool) {
	from := fmt.Sprintf("from %s's backup of %s to %s", printable(p.GetDevice()), clock(millis(p.GetTime())), to)
	if dry {
		a.say("Would restore %s.", from)
	} else {
		a.say("Restored %s %s.", bytesWords(p.GetBytes()), from)
	}
	if p.GetSkipped() > 0 {
		a.say("Left %s alone that existed already; --overwrite replaces such files.", count(uint64(p.GetSkipped()), "file"))
	}
	if p.GetReason() != "" {
		a.say("warning: %s", printable(p.GetReason()))
	}
}

func newSnapshotsKey(a *app) *cobra.Command {
	var recoveryFile, secretFile string
	cmd := &cobra.Command{
		Use:   "key FILE",
		Short: "Write a key that opens stores without warren",
		Long: `Write your admin's key, or the recovery key, as a file that the program age
reads. It opens password.age beside each repository, for plain restic, and the
controllers' backups, for warren restore --identity. No node has to run.

The file has no passphrase, and whoever has it has that key's powers. Keep it
where you keep the recovery key.`,
		Example: "  warren snapshots key key.txt\n  warren snapshots key key.txt --recovery-key recovery.txt",
		Args:    exactArgs("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := os.Lstat(args[0]); err == nil {
				return fault.New(fault.Conflict, "%s already exists", args[0]).Try("another file name")
			}
			read := func() ([]byte, error) { return recoveryIdentity(recoveryFile) }
			if recoveryFile == "" {
				read = func() ([]byte, error) { return a.ownIdentity(secretFile) }
			}
			text, err := read()
			if err == nil {
				err = platform.WriteSecret(args[0], text)
			}
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(map[string]string{"file": args[0]})
			}
			a.say("Wrote %s. Whoever has it can act as an admin, so keep it in a safe.", args[0])
			return nil
		},
	}
	cmd.Flags().StringVar(&recoveryFile, "recovery-key", "", "file with the mesh's recovery key, to write that one")
	cmd.Flags().StringVar(&secretFile, "secret-file", "", rescueSecretHelp)
	return cmd
}

func recoveryIdentity(file string) ([]byte, error) {
	text, err := readSmall(file)
	if err != nil {
		return nil, err
	}
	return recovery.IdentityOfFile(text)
}

func (a *app) ownIdentity(secretFile string) ([]byte, error) {
	d, err := a.dir()
	if err != nil {
		return nil, err
	}
	own, err := recovery.OwnKey(statedir.At(d))
	if err == nil {
		err = a.unlockToRescue(&own, nil, secretFile)
	}
	if err != nil {
		return nil, err
	}
	return recovery.Identity(own.Key())
}
