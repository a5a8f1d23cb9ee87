package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/feature/snapshots/store"
	"warren/node/fault"
	"warren/node/host"
)

const (
	// finishTimeout bounds each step that runs even after a backup was cancelled: the plan's command
	// after the backup, and the call of Finish that records it.
	finishTimeout = time.Minute
	// releaseTimeout bounds a call of Finish that only gives the token back. It is short, since the
	// store ends an idle session by itself.
	releaseTimeout = finishTimeout / 20
)

// backup makes one backup by a plan, and has the store record it. The plan's commands run only once
// the store has answered, so that no service is stopped for nothing.
func (a *Agent) backup(ctx context.Context, plan signed.Plan, progress func(*snapshotv1.Progress)) (*snapshotv1.Run, error) {
	m := a.member
	store, err := m.Documents().StoreFor(plan, m.Self(), m.Trust(), time.Now())
	if err != nil {
		return nil, err
	}
	program, err := m.Restic(ctx, m.Documents().Programs, store.Member)
	if err != nil {
		return nil, err
	}
	access, err := m.StoreClient(store.Member).Begin(ctx, &snapshotv1.BeginRequest{Plan: plan.GetName()})
	if err != nil {
		return nil, err
	}
	s := &saver{
		plan:     plan.Plan,
		label:    restic.Label{Host: m.Self().Name, Plan: plan.GetName()},
		machine:  &m.Host.Machine,
		excludes: append([]string{stagePrefix + "*"}, plan.GetExcludes()...),
		progress: progress,
		run:      &snapshotv1.Run{User: member.OSUser(), Content: signed.ContentHash(plan.Plan)},
	}
	err = m.WithRepository(ctx, store.Member, access, func(ctx context.Context, repo restic.Repository) error {
		repo.Program = program
		return s.machine.WithHostFiles(func() error { return a.saveBetweenCommands(ctx, s, repo) })
	})
	s.run.Partial = strings.Join(s.omissions, "; ")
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

// saveBetweenCommands runs the plan's command before, saves the files and dumps, and runs the command
// after. If only the command after fails, the backup is partial. It needs the host's view of the files.
func (a *Agent) saveBetweenCommands(ctx context.Context, s *saver, repo restic.Repository) error {
	name := s.plan.GetName()
	if err := a.runOwedCommand(ctx, name); err != nil {
		a.member.Log.Warn("the command after an interrupted backup failed", "err", err)
	}
	// The command after is saved as owed first, so that it runs even if the node is killed.
	if s.plan.GetAfter() != "" {
		a.updateAttempt(name, func(attempt *snapshotv1.Attempt) { attempt.Owed = s.plan.GetAfter() })
	}
	err := runCommand(ctx, "the command before the backup", s.plan.GetBefore())
	if err == nil {
		s.protected = a.protectedFolders() // only now, since the command may have mounted a disk
		err = s.saveAll(ctx, repo)
	}
	// The command after also runs for a backup that is cancelled, but cannot hold the node up for
	// long: afterCtx ends finishTimeout later than ctx.
	afterCtx, cancelAfter := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelAfter()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(finishTimeout, cancelAfter) })
	defer stopWatching()
	afterErr := a.runOwedCommand(afterCtx, name)
	if err != nil && afterErr != nil {
		return fault.New(fault.KindOf(err), "%w; %v", err, afterErr)
	}
	s.addOmission(afterErr)
	return err
}

// runOwedCommand runs a plan's command after a backup, if that command is still owed. It stays owed
// only if ctx ends meanwhile.
func (a *Agent) runOwedCommand(ctx context.Context, plan string) error {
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

// protectedFolders returns the folders that are never backed up, with links resolved: the state
// folder, with whose keys a store could pose as this machine; the stores on this machine; and the
// kernel's virtual file systems.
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
		resolved, _ := filepath.EvalSymlinks(folder)
		protected = append(protected, cmp.Or(resolved, folder))
	}
	return protected
}

// saver saves the files and dumps of one backup, and collects the result.
type saver struct {
	plan    *snapshotv1.Plan
	label   restic.Label
	machine *host.Machine
	// protected are the folders that are never backed up.
	protected []string
	// excludes are patterns for restic. resolve adds to them.
	excludes []string
	progress func(*snapshotv1.Progress)

	// run is the record that the store gets at the end.
	run *snapshotv1.Run
	// omissions say what the backup lacks. Any omission makes it partial.
	omissions []string
}

// addOmission records err as a reason why the backup is partial. It ignores nil.
func (s *saver) addOmission(err error) {
	if err != nil {
		s.omissions = append(s.omissions, fmt.Sprintf("%.400s", strings.ToValidUTF8(err.Error(), "?")))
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

// saveAll makes one snapshot of the plan's paths, and one of each dump. A path or a dump that fails is
// only an omission. saveAll fails if nothing was saved, or if restic or the store fails.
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

// saveFiles makes one snapshot of the plan's paths, and picks the samples that the store will compare.
func (s *saver) saveFiles(ctx context.Context, repo restic.Repository) error {
	var resticPaths, usablePaths []string
	for _, path := range s.plan.GetPaths() {
		resolved, err := s.resolve(path)
		s.addOmission(err)
		if err == nil {
			usablePaths = append(usablePaths, path)
		}
		resticPaths = append(resticPaths, resolved...)
	}
	if len(resticPaths) == 0 {
		return nil
	}
	samples := pickSamples(resticPaths, s.excludes)
	result, err := repo.Backup(ctx, s.label, resticPaths, s.excludes, s.reportProgress)
	if err != nil {
		return err
	}
	if result.Complaints != "" {
		s.addOmission(errors.New(result.Complaints))
	}
	if result.Files == 0 || result.Snapshot == "" {
		s.addOmission(errors.New("the paths hold no file that may be saved"))
		return nil
	}
	s.addSnapshot(result, unchangedSamples(samples))
	return s.addExcludedPaths(ctx, repo, result.Snapshot, usablePaths)
}

// addExcludedPaths adds an omission for each path that an exclude pattern has left out whole. restic
// applies a pattern also to the folders above a path, and does not mention a path that it then skips.
func (s *saver) addExcludedPaths(ctx context.Context, repo restic.Repository, snapshot string, paths []string) error {
	if len(s.plan.GetExcludes()) == 0 || len(paths) < 2 { // a single path shows in the count of files
		return nil
	}
	var snapshotPaths []string
	for _, path := range paths {
		snapshotPaths = append(snapshotPaths, restic.SnapshotPath(path))
	}
	saved := make([]bool, len(snapshotPaths))
	err := repo.List(ctx, snapshot, snapshotPaths, func(path string, _ *snapshotv1.Entry) {
		for i := range snapshotPaths {
			if path == snapshotPaths[i] || snapshotPaths[i] == "/" { // restic lists no entry for the root
				saved[i] = true
			}
		}
	})
	if err != nil {
		return err
	}
	for i, path := range paths {
		if !saved[i] {
			s.addOmission(fmt.Errorf("%s was left out whole, because an exclude matches it or a folder above it", path))
		}
	}
	return nil
}

// resolve returns the paths that restic has to be given for one path of the plan. It also adds an
// exclude pattern for each protected folder below that path. It fails for a path that is missing, is
// protected, or is an empty folder, which is most often a disk that is not mounted.
func (s *saver) resolve(path string) ([]string, error) {
	if !filepath.IsAbs(path) {
		return nil, fmt.Errorf("%s is a path of another operating system", path)
	}
	path = filepath.Clean(path)
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist", path)
	} else if err != nil {
		return nil, err
	}
	for _, protected := range s.protected {
		if _, inside := relativeInside(protected, target); inside {
			return nil, fmt.Errorf("%s is in %s, which is never backed up", path, protected)
		}
		// restic sees the protected folder below path, and not below the target of a link.
		if relative, inside := relativeInside(target, protected); inside {
			s.excludes = append(s.excludes, restic.LiteralPattern(filepath.Join(path, relative)))
		}
	}
	linkInfo, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	isLink := linkInfo.Mode()&fs.ModeSymlink != 0
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		if isLink {
			return []string{path, target}, nil
		}
		return []string{path}, nil
	}
	if _, err := readEntries(path, 1); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is empty", path)
	}
	if !isLink {
		return []string{path}, nil
	}
	// Given a link to a folder, restic would save only the link. Given the folder's entries, it saves
	// them in a folder with the link's name.
	entries, err := readEntries(path, -1)
	var children []string
	for _, entry := range entries {
		child := filepath.Join(path, entry.Name())
		if !isExcluded(child, s.excludes) {
			children = append(children, child)
		}
	}
	return children, err
}

// relativeInside returns path relative to folder, and whether path is that folder or lies below it.
func relativeInside(folder, path string) (relative string, inside bool) {
	relative, err := filepath.Rel(folder, path)
	return relative, err == nil && filepath.IsLocal(relative)
}
