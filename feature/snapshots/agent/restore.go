package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/node/fault"
)

const (
	// stagePrefix begins the name of a stage, which is the new folder that restic restores into. Among
	// existing files, restic would replace links and change modes whatever it is told, and a cancelled
	// restore would leave incomplete files.
	stagePrefix = ".warren-restore-"
	// stagesFolder is a state folder with one file for each stage, which holds the stage's path. After
	// a crash, the next start finds the stages there and removes them.
	stagesFolder = "stages"
)

// restore fetches all wanted files of the snapshots into a stage, and only then moves them into the
// permit's folder.
func (a *Agent) restore(ctx context.Context, repo restic.Repository, snapshots []string, permit *snapshotv1.Permit, send func(*snapshotv1.Progress) error) error {
	stage, err := a.newStage(permit)
	if err != nil {
		return fault.New(fault.Invalid, "nothing can be restored to %s: %v", permit.GetDir(), err).Try("another folder")
	}
	defer a.removeStage(stage)
	// The repository may be another machine's, so nothing of it stays in this machine's own cache.
	repo.Cache = filepath.Join(stage, "cache")
	stagedFiles := filepath.Join(stage, "files")
	totals := &snapshotv1.Progress{} // of the snapshots that are done
	var warning string
	for _, snapshot := range snapshots {
		result, err := repo.Restore(ctx, snapshot, permit.GetPaths(), stagedFiles, func(current restic.Result) {
			_ = send(sumProgress(totals, current)) // if the caller is gone, ctx ends too
		})
		if err == nil && result.Complaints != "" {
			err = errors.New(result.Complaints)
		}
		if err != nil && isDiskFull(err) {
			return fault.New(fault.Conflict, "nothing was restored, since %s has no room: %v", filepath.Dir(stage), err).Try("again after making room, or with fewer paths")
		} else if err != nil {
			return fault.New(fault.KindOf(err), "nothing was restored: %w", err)
		}
		totals = sumProgress(totals, result)
		warning = cmp.Or(warning, result.Warning)
	}
	m := merger{overwrite: permit.GetOverwrite(), totals: totals}
	if err := m.merge(ctx, stagedFiles, permit.GetDir()); err != nil {
		return fault.New(fault.Internal, "only some of the files were restored: %w", err).Try("again, or another folder")
	}
	totals.State = member.OK
	totals.Reason = warning
	return send(totals)
}

// sumProgress returns a new Progress with the counts of both arguments.
func sumProgress(totals *snapshotv1.Progress, result restic.Result) *snapshotv1.Progress {
	return &snapshotv1.Progress{
		Files:      totals.GetFiles() + result.Files,
		Bytes:      totals.GetBytes() + result.Bytes,
		TotalBytes: totals.GetTotalBytes() + result.TotalBytes,
	}
}

// isDiskFull recognises a full disk in the text of restic's error, on Linux and on Windows.
func isDiskFull(err error) bool {
	return strings.Contains(err.Error(), "no space left") || strings.Contains(err.Error(), "not enough space")
}

// newStage creates and records a stage. It chooses the deepest existing folder on the way to the
// permit's path Near, so that the stage is on the files' own disk and moving them is only renaming.
func (a *Agent) newStage(permit *snapshotv1.Permit) (string, error) {
	if err := os.MkdirAll(permit.GetDir(), 0o700); err != nil {
		return "", err
	}
	parent := filepath.Clean(permit.GetDir())
	for name := range strings.SplitSeq(restic.SnapshotPath(permit.GetNear()), "/") {
		if !mayEnter(filepath.Join(parent, name)) {
			break
		}
		parent = filepath.Join(parent, name)
	}
	stage, err := os.MkdirTemp(parent, stagePrefix)
	if err == nil {
		a.recordStage(stage)
	}
	return stage, err
}

// recordStage writes a stage's path into stagesFolder. It ignores failures: a full system disk is no
// reason to refuse a restore to another disk.
func (a *Agent) recordStage(stage string) {
	if err := os.MkdirAll(a.member.StatePath(stagesFolder), 0o700); err == nil {
		_ = os.WriteFile(a.member.StatePath(stagesFolder, filepath.Base(stage)), []byte(stage), 0o600)
	}
}

// removeStage removes a stage and its record. It leaves a path alone that is not named as stages are.
func (a *Agent) removeStage(stage string) {
	if !strings.HasPrefix(filepath.Base(stage), stagePrefix) {
		return
	}
	// Restored folders may be read-only. If one stays so, RemoveAll reports it.
	_ = filepath.WalkDir(stage, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	stageErr := os.RemoveAll(stage)
	recordErr := os.RemoveAll(a.member.StatePath(stagesFolder, filepath.Base(stage)))
	if err := errors.Join(stageErr, recordErr); err != nil {
		a.member.Log.Warn("the folder of a restore was not removed", "err", err)
	}
}

// recordedStages returns the paths in stagesFolder. Before this process has begun a restore, they are
// all left over from an earlier process.
func (a *Agent) recordedStages() (stages []string) {
	records, _ := os.ReadDir(a.member.StatePath(stagesFolder)) // the folder may not exist
	for _, record := range records {
		if stage, err := os.ReadFile(a.member.StatePath(stagesFolder, record.Name())); err == nil {
			stages = append(stages, string(stage))
		}
	}
	return stages
}

// mayEnter reports whether a restore may write below path: it has to be a folder, or a trusted link to
// a folder. Through a link of their own, a user could have their files restored into the system's folders.
func mayEnter(path string) bool {
	linkInfo, err := os.Lstat(path)
	if err != nil {
		return false
	}
	if linkInfo.IsDir() {
		return true
	}
	target, err := os.Stat(path)
	return err == nil && target.IsDir() && isTrustedLink(linkInfo)
}

// merger moves restored files from a stage to their destinations.
type merger struct {
	overwrite bool
	// totals counts the restored files. The merger corrects it for the files that it skips.
	totals *snapshotv1.Progress
}

// merge moves the entries of the folder from into the folder to. An existing folder keeps its owner
// and mode, and is never replaced. Anything else that exists is replaced only with overwrite.
func (m merger) merge(ctx context.Context, from, to string) error {
	_ = os.Chmod(from, 0o700) // it may be restored as read-only, and is about to be removed
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		source := filepath.Join(from, entry.Name())
		destination := filepath.Join(to, entry.Name())
		existing, statErr := os.Lstat(destination)
		switch {
		case errors.Is(statErr, fs.ErrNotExist):
			err = move(ctx, source, destination)
		case statErr != nil:
			err = statErr
		case entry.IsDir() && mayEnter(destination):
			err = m.merge(ctx, source, destination)
		case !m.overwrite || existing.IsDir():
			m.countSkipped(source)
		case entry.IsDir(): // a folder cannot be renamed over a file or a link
			removeErr := os.Remove(destination)
			moveErr := move(ctx, source, destination)
			err = errors.Join(removeErr, moveErr)
		default:
			err = move(ctx, source, destination)
		}
		if err != nil {
			break
		}
	}
	return err
}

// countSkipped counts the file at source, or the files below it, as skipped and not as restored.
func (m merger) countSkipped(source string) {
	_ = filepath.Walk(source, func(_ string, info fs.FileInfo, err error) error { // it only counts
		if err == nil && !info.IsDir() {
			m.totals.Skipped++
			m.totals.Files--
			if info.Mode().IsRegular() {
				m.totals.Bytes = max(0, m.totals.GetBytes()-info.Size())
			}
		}
		return nil
	})
}
