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
	// stagePrefix begins the name of the folder that restic restores into. In a folder with files,
	// restic would replace links and change modes whatever it is told, and leave files cut short.
	stagePrefix = ".warren-restore-"
	// stagesFolder has a file with the path of each, so that a crash leaves none behind.
	stagesFolder = "stages"
)

// restore fetches all files, and only then moves them to their places.
func (a *Agent) restore(ctx context.Context, r restic.Repository, snapshots []string, p *snapshotv1.Permit, send func(*snapshotv1.Progress) error) error {
	stage, err := a.newStage(p)
	if err != nil {
		return fault.New(fault.Invalid, "nothing can be restored to %s: %v", p.GetDir(), err).Try("another folder")
	}
	defer a.removeStage(stage)
	// What another machine's repository holds does not stay in this one's cache.
	r.Cache = filepath.Join(stage, "cache")
	files, done := filepath.Join(stage, "files"), &snapshotv1.Progress{}
	with := func(r restic.Result) *snapshotv1.Progress {
		return &snapshotv1.Progress{Files: done.GetFiles() + r.Files, Bytes: done.GetBytes() + r.Bytes, TotalBytes: done.GetTotalBytes() + r.TotalBytes}
	}
	var warning string
	for _, snapshot := range snapshots {
		result, err := r.Restore(ctx, snapshot, p.GetPaths(), files, func(r restic.Result) { _ = send(with(r)) }) // ctx ends with the caller
		if err == nil && result.Complaints != "" {
			err = errors.New(result.Complaints)
		}
		if err != nil && (strings.Contains(err.Error(), "no space left") || strings.Contains(err.Error(), "not enough space")) {
			return fault.New(fault.Conflict, "nothing was restored, since %s has no room: %v", filepath.Dir(stage), err).Try("again after making room, or with fewer paths")
		} else if err != nil {
			return fault.New(fault.KindOf(err), "nothing was restored: %w", err)
		}
		done = with(result)
		warning = cmp.Or(warning, result.Warning)
	}
	if err := (placing{p.GetOverwrite(), done}).merge(ctx, files, p.GetDir()); err != nil {
		return fault.New(fault.Internal, "only some of the files were restored: %w", err).Try("again, or another folder")
	}
	done.State = member.OK
	done.Reason = warning
	return send(done)
}

// newStage makes the folder as near to the files' places as it can, so that moving them is renaming.
func (a *Agent) newStage(p *snapshotv1.Permit) (string, error) {
	if err := os.MkdirAll(p.GetDir(), 0o700); err != nil {
		return "", err
	}
	near := filepath.Clean(p.GetDir())
	for name := range strings.SplitSeq(restic.SnapshotPath(p.GetNear()), "/") {
		if !enterable(filepath.Join(near, name)) {
			break
		}
		near = filepath.Join(near, name)
	}
	stage, err := os.MkdirTemp(near, stagePrefix)
	if err == nil && os.MkdirAll(a.member.Path(stagesFolder), 0o700) == nil {
		_ = os.WriteFile(a.member.Path(stagesFolder, filepath.Base(stage)), []byte(stage), 0o600) // a full disk is no reason to refuse a restore to another
	}
	return stage, err
}

func (a *Agent) removeStage(stage string) {
	if !strings.HasPrefix(filepath.Base(stage), stagePrefix) {
		return
	}
	_ = filepath.WalkDir(stage, func(path string, e fs.DirEntry, err error) error { // RemoveAll reports what is left
		if err == nil && e.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	if err := errors.Join(os.RemoveAll(stage), os.RemoveAll(a.member.Path(stagesFolder, filepath.Base(stage)))); err != nil {
		a.member.Log.Warn("the folder of a restore was not removed", "err", err)
	}
}

// leftStages are those of an earlier process, if none has been made since the start.
func (a *Agent) leftStages() (stages []string) {
	notes, _ := os.ReadDir(a.member.Path(stagesFolder)) // there may be none
	for _, note := range notes {
		if stage, err := os.ReadFile(a.member.Path(stagesFolder, note.Name())); err == nil {
			stages = append(stages, string(stage))
		}
	}
	return stages
}

// enterable is a folder, or a link to one that this node's user has made. Through anybody else's,
// a user could have their own files restored into the system's folders.
func enterable(path string) bool {
	own, err := os.Lstat(path)
	if err != nil || own.IsDir() {
		return err == nil
	}
	target, err := os.Stat(path)
	return err == nil && target.IsDir() && trustedLink(own)
}

// placing moves restored files to their places.
type placing struct {
	overwrite bool
	count     *snapshotv1.Progress
}

// merge moves what is in one folder into another. A folder that exists keeps its owner and mode,
// and is never replaced. Anything else that exists is replaced only with overwrite.
func (p placing) merge(ctx context.Context, from, to string) error {
	_ = os.Chmod(from, 0o700) // it may be restored as read-only, and is about to be removed
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		source, place := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch there, missing := os.Lstat(place); {
		case errors.Is(missing, fs.ErrNotExist):
			err = move(ctx, source, place)
		case missing != nil:
			err = missing
		case e.IsDir() && enterable(place):
			err = p.merge(ctx, source, place)
		case !p.overwrite || there.IsDir():
			p.skip(source)
		case e.IsDir():
			err = errors.Join(os.Remove(place), move(ctx, source, place))
		default:
			err = move(ctx, source, place)
		}
		if err != nil {
			break
		}
	}
	return err
}

func (p placing) skip(source string) {
	_ = filepath.Walk(source, func(_ string, info fs.FileInfo, err error) error { // it only counts
		if err == nil && !info.IsDir() {
			p.count.Skipped, p.count.Files = p.count.GetSkipped()+1, p.count.GetFiles()-1
			if info.Mode().IsRegular() {
				p.count.Bytes = max(0, p.count.GetBytes()-info.Size())
			}
		}
		return nil
	})
}
