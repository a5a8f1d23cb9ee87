package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/feature/snapshots/staging"
	"warren/feature/snapshots/store"
	"warren/node/fault"
	"warren/node/host"
)

const (
	// finishTimeout limits each step that runs even after a backup was cancelled: the plan's
	// after-command, and the call of Finish that records the backup.
	finishTimeout = time.Minute
	// releaseTimeout limits a call of Finish that only releases the store's token. It is short,
	// since the store ends an idle session by itself.
	releaseTimeout = finishTimeout / 20
)

// makeBackup makes one backup by a plan, and has the store record it. The plan's commands run only
// after the store has answered, so that they do not stop a service for a backup that cannot be
// made.
func (a *Agent) makeBackup(ctx context.Context, plan signed.Plan, progress func(*snapshotv1.Progress)) (*snapshotv1.Run, error) {
	// Find the plan's store and a restic program, and open a session at the store.
	m := a.member
	store, err := m.Documents().StoreFor(plan, m.Self(), m.Trust(), time.Now())
	if err != nil {
		return nil, err
	}
	program, err := m.EnsureRestic(ctx, m.Documents().Programs, store.Member)
	if err != nil {
		return nil, err
	}
	access, err := m.StoreClient(store.Member).Begin(ctx, &snapshotv1.BeginRequest{Plan: plan.GetName()})
	if err != nil {
		return nil, err
	}

	s := &saver{
		plan:     plan.Plan,
		label:    restic.Label{Host: m.Self().Name, Plan: plan.GetName(), Parent: access.GetParent()},
		machine:  &m.Host.Machine,
		excludes: slices.Concat(plan.GetExcludes(), systemExcludes(), []string{staging.HiddenPrefix + "*"}),
		mounts:   a.cloneAttempts()[plan.GetName()].GetMounts(),
		progress: progress,
		run:      &snapshotv1.Run{User: member.OSUser(), Content: signed.ContentHash(plan.Plan)},
	}
	err = m.WithRepository(ctx, store.Member, access, func(ctx context.Context, repo restic.Repository) error {
		repo.Program = program
		return s.machine.WithHostFiles(func() error { return a.saveWithCommands(ctx, s, repo) })
	})

	// Always end the store's session, but send the run only if the backup has succeeded.
	s.run.Partial = fmt.Sprintf("%.4000s", strings.Join(s.omissions, "; "))
	finish := &snapshotv1.FinishRequest{Token: access.GetToken()}
	timeout := releaseTimeout
	if err == nil {
		finish.Run = s.run
		timeout = finishTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	_, finishErr := m.StoreClient(store.Member).Finish(ctx, finish)
	return finish.GetRun(), cmp.Or(err, finishErr)
}

// saveWithCommands runs the plan's before-command, saves the files and dumps, and runs the
// after-command. If only the after-command fails, the backup is partial. It has to be called within
// WithHostFiles.
func (a *Agent) saveWithCommands(ctx context.Context, s *saver, repo restic.Repository) error {
	name := s.plan.GetName()
	if err := a.runOwedAfterCommand(ctx, name); err != nil {
		a.member.Log.Warn("the command after an interrupted backup failed", "err", err)
	}

	// Record the after-command as owed first, so that it runs at the next start if the node is
	// killed.
	if s.plan.GetAfter() != "" {
		a.updateAttempt(name, func(attempt *snapshotv1.Attempt) { attempt.Owed = s.plan.GetAfter() })
	}
	err := runCommand(ctx, "the command before the backup", s.plan.GetBefore())
	if err == nil {
		s.protectedFolders = a.protectedFolders() // after the before-command, which may have mounted a disk
		err = s.saveAll(ctx, repo)
		a.updateAttempt(name, func(attempt *snapshotv1.Attempt) { attempt.Mounts = s.mounts })
	}

	// The after-command also runs if the backup is cancelled. So that it cannot delay the node's
	// shutdown for long, afterCtx ends finishTimeout after ctx.
	afterCtx, cancelAfter := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelAfter()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(finishTimeout, cancelAfter) })
	defer stopWatching()
	afterErr := a.runOwedAfterCommand(afterCtx, name)

	if err != nil && afterErr != nil {
		return fault.New(fault.KindOf(err), "%w; %v", err, afterErr)
	}
	s.addOmission(afterErr)
	return err
}

// runOwedAfterCommand runs a plan's after-command if the last attempt records it as owed, which
// means that it has yet to run. The command stays owed only if ctx ends while it runs.
func (a *Agent) runOwedAfterCommand(ctx context.Context, plan string) error {
	owed := a.cloneAttempts()[plan].GetOwed()
	if owed == "" {
		return nil
	}

	err := runCommand(ctx, "the command after the backup", owed)
	if ctx.Err() == nil {
		a.updateAttempt(plan, func(attempt *snapshotv1.Attempt) { attempt.Owed = "" })
	}
	return err
}

// protectedFolders returns the folders that are never backed up, with links resolved. They are the
// state folder, the stores on this machine, and the kernel's virtual file systems. The state folder
// holds keys with which a store could pose as this machine.
func (a *Agent) protectedFolders() (protected []string) {
	folders := []string{a.member.Host.Machine.Files.Dir().Path()}
	for _, st := range a.member.Documents().Stores {
		if st.Member == a.member.Host.Machine.ID && st.GetDir() != "" {
			folders = append(folders, store.OwnPaths(st.GetDir())...)
		}
	}
	if runtime.GOOS == "linux" {
		folders = append(folders, "/proc", "/sys")
	}

	for _, folder := range folders {
		folder, _ = filepath.Abs(folder) // it fails only without a working directory
		resolved, _ := realPath(folder)
		protected = append(protected, cmp.Or(resolved, folder))
	}
	return protected
}

// saver saves the files and dumps of one backup, and collects the result.
type saver struct {
	plan    *snapshotv1.Plan
	label   restic.Label
	machine *host.Machine
	// protectedFolders are never backed up.
	protectedFolders []string
	// excludes are restic's exclude patterns. More are added while the plan's paths are checked.
	excludes []string
	// mounts are the mount points from which this backup or an earlier one has saved files.
	mounts   [][]byte
	progress func(*snapshotv1.Progress)

	// run is the record that the store gets at the end.
	run *snapshotv1.Run
	// omissions describe what is missing from the backup. Any omission makes the backup partial.
	omissions []string
}

// addOmission records err as a reason why the backup is partial. It ignores nil.
func (s *saver) addOmission(err error) {
	if err == nil {
		return
	}
	if text := fmt.Sprintf("%.400s", strings.ToValidUTF8(err.Error(), "?")); !slices.Contains(s.omissions, text) {
		s.omissions = append(s.omissions, text)
	}
}

// reportProgress reports the counts of the running restic, added to those of the finished snapshots.
func (s *saver) reportProgress(current restic.Result) {
	s.progress(&snapshotv1.Progress{Files: s.run.GetFiles() + current.Files, Bytes: s.run.GetBytes() + current.Bytes, TotalBytes: s.run.GetBytes() + current.TotalBytes})
}

// addSnapshot adds a finished snapshot to the run.
func (s *saver) addSnapshot(result restic.Result, samples []*snapshotv1.Sample) {
	s.run.Snapshots = append(s.run.Snapshots, &snapshotv1.Snapshot{Id: result.Snapshot, Samples: samples})
	s.run.Files += result.Files
	s.run.Bytes += result.Bytes
}

// saveAll makes one snapshot of the plan's paths, and one of each dump. A path or a dump that fails
// is only recorded as an omission. saveAll fails if nothing was saved, or if restic or the store
// fails.
func (s *saver) saveAll(ctx context.Context, repo restic.Repository) error {
	if err := s.saveFiles(ctx, repo); err != nil {
		return err
	}

	for _, dump := range s.plan.GetDumps() {
		err := s.saveDump(ctx, repo, dump)
		var dumpErr dumpError
		if errors.As(err, &dumpErr) {
			s.addOmission(err)
		} else if err != nil {
			return err
		}
	}

	if len(s.run.GetSnapshots()) == 0 {
		return fault.New(fault.Internal, "nothing was saved: %s", strings.Join(s.omissions, "; ")).Try("warren snapshots plans, and compare the plan with the machine")
	}
	return nil
}
