package main

import (
	"cmp"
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

// addBackupFlags adds --plan and --at, which choose a backup. It returns a function that combines the
// two flags with the arguments DEVICE [PATH]... into a request.
func (a *app) addBackupFlags(cmd *cobra.Command) func(args []string) (*snapshotv1.Wanted, error) {
	var plan string
	a.addPlanFlag(cmd, &plan)
	at := cmd.Flags().String("at", "", "the last backup up to a day, a time, or 3d ago")
	cmd.ValidArgsFunction = a.completeArgs(devices)
	return func(args []string) (*snapshotv1.Wanted, error) {
		atMillis, err := parseBackupTime(*at, time.Now())
		return &snapshotv1.Wanted{Device: validText(args[0]), Plan: validText(plan), At: atMillis, Paths: mapped(args[1:], validText)}, err
	}
}

// parseBackupTime reads the value of --at as Unix milliseconds. An empty value gives 0, which means the
// last backup, so every other result is at least 1. A day, a minute or a second stands for its last
// millisecond, so that a backup is found by the time that a list shows for it.
func parseBackupTime(text string, now time.Time) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if ago, err := parseSpan(strings.TrimSuffix(text, " ago")); err == nil {
		return max(1, now.Add(-ago).UnixMilli()), nil
	}
	if day, err := time.ParseInLocation(time.DateOnly, text, now.Location()); err == nil {
		return max(1, day.AddDate(0, 0, 1).UnixMilli()-1), nil
	}
	precisionByLayout := map[string]time.Duration{
		time.RFC3339: time.Second, time.DateTime: time.Second, "2006-01-02T15:04:05": time.Second,
		"2006-01-02 15:04": time.Minute, "2006-01-02T15:04": time.Minute,
	}
	for layout, precision := range precisionByLayout {
		t, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		if t.Nanosecond() != 0 { // a time with a fraction of a second is exact
			return max(1, t.UnixMilli()), nil
		}
		return max(1, t.Add(precision).UnixMilli()-1), nil
	}
	return 0, badFlag("at", text, "a day or a time").Try("--at %s, --at '%s' or --at 3d", now.Format(time.DateOnly), now.Format("2006-01-02 15:04"))
}

type backupJSON struct {
	Time    string `json:"time"`
	Files   int64  `json:"files"`
	Bytes   int64  `json:"bytes"`
	Partial bool   `json:"partial"`
	Plan    string `json:"plan"`
	Store   string `json:"store"`
}

type restoreFailureJSON struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

type backupEntryJSON struct {
	Name string `json:"name"`
	// Type is `dir`, `file`, `symlink`, or restic's word for another kind of file.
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
	parseWanted := a.addBackupFlags(cmd)
	times := cmd.Flags().Bool("times", false, "list the backups instead")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		wanted, err := parseWanted(args)
		if err != nil {
			return err
		}
		folder, err := c.Snapshots.Browse(ctx, wanted)
		if folder.GetWarning() != "" && !a.json {
			a.say("warning: %s", printable(folder.GetWarning()))
		}
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of snapshots files: `time`, `plan` and `store` are those of the backup whose folder is listed,
			// and `more` counts the entries that are left out. `backups` begins with the newest.
			return a.printJSON(map[string]any{
				"time": fine(millis(folder.GetTime())), "more": folder.GetMore(),
				"entries": nonNil(mapped(folder.GetEntries(), newBackupEntryJSON)),
				"backups": nonNil(mapped(folder.GetBackups(), newBackupJSON)),
				"plan":    folder.GetPlan(), "store": folder.GetStore(), "warning": folder.GetWarning(),
			})
		case *times:
			return a.table([]string{"TIME", "FILES", "SIZE", "STATE", "PLAN", "STORE"}, mapped(folder.GetBackups(), backupCells))
		}
		a.say("The backup of %s, one of %d%s:", clock(millis(folder.GetTime())), len(folder.GetBackups()), planAndStore(folder.GetPlan(), folder.GetStore()))
		if folder.GetMore() > 0 {
			a.say("%d more entries are not listed. They are restored with their folder.", folder.GetMore())
		}
		return a.table([]string{"NAME", "SIZE", "MODIFIED"}, mapped(folder.GetEntries(), backupEntryCells))
	})
	return cmd
}

func newBackupJSON(backup *snapshotv1.Backup) backupJSON {
	return backupJSON{
		Time: fine(millis(backup.GetTime())), Files: backup.GetFiles(), Bytes: backup.GetBytes(), Partial: backup.GetPartial(),
		Plan: backup.GetPlan(), Store: backup.GetStore(),
	}
}

func newBackupEntryJSON(entry *snapshotv1.Entry) backupEntryJSON {
	return backupEntryJSON{Name: entry.GetName(), Type: entry.GetType(), Bytes: entry.GetBytes(), Modified: stamp(millis(entry.GetModified()))}
}

// backupCells returns a backup's line in the table of --times.
func backupCells(backup *snapshotv1.Backup) []string {
	state := "complete"
	if backup.GetPartial() {
		state = "partial"
	}
	return []string{clock(millis(backup.GetTime())), fmt.Sprint(backup.GetFiles()), formatByteCount(backup.GetBytes()), state, backup.GetPlan(), backup.GetStore()}
}

// backupEntryCells returns an entry's line in the listing of a folder. A link or another special file
// shows its type in place of a size.
func backupEntryCells(entry *snapshotv1.Entry) []string {
	name := entry.GetName()
	sizeCell := formatByteCount(entry.GetBytes())
	if entry.GetType() == "dir" {
		name += "/"
		sizeCell = "-"
	} else if entry.GetType() != "file" {
		sizeCell = entry.GetType()
	}
	return []string{name, sizeCell, clock(millis(entry.GetModified()))}
}

func newSnapshotsRestore(a *app) *cobra.Command {
	var req snapshotv1.RestoreRequest
	cmd := &cobra.Command{
		Use:   "restore DEVICE [PATH]... --to DEVICE:DIR",
		Short: "Restore files, folders or everything",
		Long: `Restore from a machine's last backup, or from an earlier one, to the same or
another machine. Files get their whole paths below DIR, so DEVICE:/ puts them
back where they were. Files that exist are left alone, and so are the owners and
modes of folders, unless you give --overwrite. All is fetched before anything is
put in place, so DIR's disk needs room for it.

Owners go by name. If the target lacks a name and another account has its
number, root gets those files.

What cannot be restored is listed, the rest is restored, and the exit code is not
0. If anything cannot be fetched, --overwrite also needs --keep-going.

It needs the right to read the files on the first machine, and to write them on
the second. An admin needs neither the first machine nor a controller.`,
		Example: `  warren snapshots restore web-1 /srv/shop --to web-1:/tmp/restored
  warren snapshots restore web-1 --at 2026-11-01 --to web-2:/ --overwrite`,
		Args: upTo(1<<20, "DEVICE"),
	}
	parseWanted := a.addBackupFlags(cmd)
	to := cmd.Flags().String("to", "", "the machine and the folder to restore to")
	a.completeFlag(cmd, "to", devices)
	cmd.Flags().BoolVar(&req.Overwrite, "overwrite", false, "replace files that exist, and the owners and modes of folders")
	cmd.Flags().BoolVar(&req.NumericOwners, "numeric-owners", false, "give files their saved user and group numbers, whoever has those now")
	cmd.Flags().BoolVar(&req.KeepGoing, "keep-going", false, "overwrite although some files cannot be fetched")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "find the backup and the paths, compare the owners, and write nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		req.Target, req.Dir, _ = strings.Cut(validText(*to), ":")
		if req.GetTarget() == "" || req.GetDir() == "" {
			return fault.New(fault.Invalid, "a restore needs a machine and a folder").Try("--to %s:/tmp/restored", printable(args[0]))
		}
		if req.Wanted, err = parseWanted(args); err != nil {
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
		open := func() (*progressStream, error) { return rpc.Open(c.Snapshots.Restore(ctx, &req)) }
		outcomes, err := a.followBackupProgress(ctx, c, "Restoring", open, func(outcome *snapshotv1.Progress) {
			a.sayRestored(outcome, printable(*to), req.GetDryRun())
			if len(args) > 1 && path.Clean(req.GetDir()) != "/" && !strings.HasSuffix(strings.TrimRight(req.GetDir(), `/\`), ":") {
				a.say("Files keep their whole paths, as in %s.", printable(path.Join(req.GetDir(), restic.SnapshotPath(args[1]))))
			}
		})
		if !a.json || len(outcomes) == 0 {
			return err
		}
		outcome := outcomes[0]
		failures := mapped(outcome.GetFailures(), func(f *snapshotv1.Failure) restoreFailureJSON { return restoreFailureJSON{f.GetPath(), f.GetReason()} })
		// JSON of snapshots restore: This is also printed where some files have failed. `restored` counts the
		// files and folders that were put in place, and `skipped` the files that existed.
		printErr := a.printJSON(map[string]any{
			"device": outcome.GetDevice(), "plan": outcome.GetPlan(), "time": fine(millis(outcome.GetTime())), "target": req.GetTarget(), "dir": req.GetDir(),
			"restored": outcome.GetFiles(), "bytes": outcome.GetBytes(), "skipped": outcome.GetSkipped(), "warning": outcome.GetReason(), "dry_run": req.GetDryRun(),
			"store": outcome.GetStore(), "failures": nonNil(failures),
		})
		return cmp.Or(err, printErr)
	})
	return cmd
}

// planAndStore says which copy of a backup was taken.
func planAndStore(plan, store string) string {
	return printable(fmt.Sprintf(" (plan %s, store %s)", plan, store))
}

func (a *app) sayRestored(outcome *snapshotv1.Progress, to string, dryRun bool) {
	for _, failure := range outcome.GetFailures() {
		a.say("not restored: %s: %s", printable(failure.GetPath()), printable(failure.GetReason()))
	}

	from := fmt.Sprintf("from %s's backup of %s to %s%s", printable(outcome.GetDevice()), clock(millis(outcome.GetTime())), to, planAndStore(outcome.GetPlan(), outcome.GetStore()))
	switch {
	case dryRun:
		a.say("Would restore %s.", from)
	case outcome.GetFiles() == 0:
		a.say("Nothing was restored %s.", from)
	default:
		a.say("Restored %s %s.", formatByteCount(outcome.GetBytes()), from)
	}

	if outcome.GetSkipped() > 0 {
		advice := "; --overwrite replaces such files"
		if len(outcome.GetFailures()) > 0 {
			advice = "" // the error has it
		}
		a.say("Left %s alone that existed already%s.", count(uint64(outcome.GetSkipped()), "file"), advice)
	}
	for warning := range strings.Lines(outcome.GetReason()) {
		a.say("warning: %s", printable(strings.TrimSuffix(warning, ";\n")))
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
			var text []byte
			var err error
			if recoveryFile != "" {
				a.warnOfWrongRecoveryKey(recoveryFile)
				text, err = recoveryIdentity(recoveryFile)
			} else {
				text, err = a.ownIdentity(secretFile)
			}
			if err == nil {
				err = platform.WriteSecret(args[0], text)
			}
			if err != nil {
				return err
			}
			if a.json {
				// JSON of snapshots key.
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

// warnOfWrongRecoveryKey refuses nothing, since such a key may be the one for an older backup or another mesh.
func (a *app) warnOfWrongRecoveryKey(file string) {
	dir, err := a.dir()
	key, _ := recoveryKey(file)
	if err != nil || key == nil {
		return
	}
	if err := recovery.CheckKey(statedir.At(dir), key); err != nil {
		a.say("warning: %s, so it may not open this mesh's backups", err)
	}
}

// recoveryIdentity reads the mesh's recovery key from a file, and returns it as an identity for age.
func recoveryIdentity(file string) ([]byte, error) {
	text, err := readSmall(file)
	if err != nil {
		return nil, err
	}
	return recovery.IdentityOfFile(text)
}

// ownIdentity reads this machine's technician key from the state folder, unlocks it if need be, and
// returns it as an identity for age.
func (a *app) ownIdentity(secretFile string) ([]byte, error) {
	dir, err := a.dir()
	if err != nil {
		return nil, err
	}
	own, err := recovery.OwnKey(statedir.At(dir))
	if err == nil {
		err = a.unlockToRescue(&own, nil, secretFile)
	}
	if err != nil {
		return nil, err
	}
	return recovery.Identity(own.Key())
}
