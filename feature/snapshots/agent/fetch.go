package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
	"warren/node/fault"
)

// destination is a folder that receives a part of a backup. Only Windows has more than one.
type destination struct {
	dir string
	// top and wanted mean the same as in a staging.Tree.
	top    string
	wanted []string
	// near is the path below dir on whose disk the files are staged.
	near string
}

func (r *restore) namedDestination() destination {
	return destination{dir: r.permit.GetDir(), top: "/", wanted: r.permit.GetPaths(), near: restic.SnapshotPath(r.permit.GetNear())}
}

// stagedTree is what has been fetched of one snapshot.
type stagedTree struct {
	staging.Tree
	stage    *staging.Stage
	snapshot string
}

func (r *restore) fetchAll(ctx context.Context) error {
	destinations, err := r.destinations(ctx)
	if err != nil {
		return err
	}
	for _, to := range destinations {
		stage, err := staging.New(ctx, to.dir, to.near, r.journal, &r.report)
		if err != nil {
			return fault.New(fault.Invalid, "%s cannot be used: %v", to.dir, err).Try("another folder")
		}
		r.stages = append(r.stages, stage)

		for _, snapshot := range r.snapshots {
			tree := stagedTree{Tree: staging.Tree{Top: to.top, Wanted: to.wanted}, stage: stage, snapshot: snapshot}
			if err := r.fetch(ctx, tree); err != nil {
				return err
			}
		}
	}
	r.reportAbsent(r.permit.GetPaths())
	return nil
}

// fetch fills a tree, and adds it to those that are placed. A snapshot that fails as a whole is only
// reported, since the other snapshots may be sound.
func (r *restore) fetch(ctx context.Context, tree stagedTree) error {
	tree.Dir = tree.stage.Path(rand.Text()[:8])
	repo := r.repo
	repo.Folder = tree.stage.Folder()
	repo.Cache = tree.stage.Path("cache")

	restored, err := repo.Restore(ctx, tree.snapshot, tree.Wanted, tree.Dir, r.reportProgress)
	if errors.Is(err, restic.ErrFailed) {
		r.reportSnapshot(ctx, tree, err)
		return nil
	} else if err != nil {
		return err
	}
	r.fetched.Files += restored.Files
	r.fetched.Bytes += restored.Bytes
	r.fetched.TotalBytes += restored.TotalBytes
	r.readError = cmp.Or(r.readError, restored.ReadError)

	if err := tree.stage.Discard(tree.Dir, restored); err != nil {
		return err
	}
	if err := r.protectDump(ctx, tree); err != nil {
		return err
	}
	r.trees = append(r.trees, tree)
	return r.fetchLinkTargets(ctx, tree)
}

func (r *restore) reportProgress(current restic.Result) {
	done := r.fetched
	_ = r.send(&snapshotv1.Progress{Files: done.Files + current.Files, Bytes: done.Bytes + current.Bytes, TotalBytes: done.TotalBytes + current.TotalBytes})
}

// reportSnapshot fails the wanted paths of a snapshot, or the snapshot's ID if its paths are unknown.
func (r *restore) reportSnapshot(ctx context.Context, tree stagedTree, cause error) {
	if !isDiskFull(cause.Error()) {
		r.readError = cmp.Or(r.readError, cause.Error())
	}

	snapshot, err := r.repo.Describe(ctx, tree.snapshot)
	if err != nil {
		r.report.Fail(fmt.Sprintf("snapshot %.8s", tree.snapshot), cause.Error())
	}
	for _, saved := range snapshot.Paths {
		saved = restic.SnapshotPath(saved)
		for _, path := range append(slices.Clip(tree.Wanted), saved) {
			if restic.Contains(saved, path) && tree.Wants(path) {
				r.report.Fail(path, cause.Error())
			}
		}
	}
}

// reportAbsent fails the paths that no tree has. restic passes over those without a word.
func (r *restore) reportAbsent(paths []string) {
	for _, path := range paths {
		hasPath := func(tree stagedTree) bool {
			_, err := os.Lstat(tree.File(path))
			return err == nil
		}
		if !slices.ContainsFunc(r.trees, hasPath) {
			r.report.Fail(path, "nothing of that name could be fetched from the backup")
		}
	}
}

// protectDump closes a dump to other users. restic saves every stream as readable by all.
func (r *restore) protectDump(ctx context.Context, tree stagedTree) error {
	entries, err := os.ReadDir(tree.Dir)
	if err != nil || len(entries) != 1 || !entries[0].Type().IsRegular() {
		return err
	}
	snapshot, err := r.repo.Describe(ctx, tree.snapshot)
	if err != nil || !snapshot.IsDump() {
		return err
	}

	if staging.MakePrivate(tree.File(entries[0].Name()), false) != nil {
		r.report.Warn("this disk cannot keep other users from reading a dump", entries[0].Name())
	}
	return nil
}

// fetchLinkTargets fetches the files that were saved because a path of the plan is a link to them. Each
// follows its link among the snapshot's paths.
func (r *restore) fetchLinkTargets(ctx context.Context, tree stagedTree) error {
	if len(tree.Wanted) == 0 || !tree.hasLink() {
		return nil
	}
	snapshot, err := r.repo.Describe(ctx, tree.snapshot)
	if err != nil {
		return err
	}

	for i := 1; i < len(snapshot.Paths); i++ {
		link := restic.SnapshotPath(snapshot.Paths[i-1])
		target := restic.SnapshotPath(snapshot.Paths[i])
		info, err := os.Lstat(tree.File(link))
		isPair := err == nil && pointsTo(tree, link, target) && restic.Contains(tree.Top, target)
		isFetched := slices.ContainsFunc(r.trees, func(other stagedTree) bool { return other.Wants(target) })
		if !isPair || isFetched {
			continue
		}

		isFolder := false
		err = r.repo.List(ctx, tree.snapshot, []string{target}, func(_ string, entry *snapshotv1.Entry) { isFolder = isFolder || entry.GetType() == "dir" })
		if err == nil && isFolder {
			continue // it is the plan's next path
		}

		next := tree
		next.Wanted = []string{target}
		if inPlace := filepath.Clean(r.permit.GetDir()) == "/"; inPlace {
			next.Links = map[string]fs.FileInfo{link: info}
			maps.Copy(next.Links, tree.Links)
		}
		if err := r.fetch(ctx, next); err != nil {
			return err
		}
		r.reportAbsent(next.Wanted)
		r.report.Warn("the restore includes what links point to", link+" -> "+target)
	}
	return nil
}

// pointsTo compares the last names, since the folders on the way may be links too. Older versions have
// saved only the ends of a chain of links, for which this machine's own links have to tell.
func pointsTo(tree stagedTree, link, target string) bool {
	saved, err := os.Readlink(tree.File(link))
	if err != nil {
		return false
	}
	live, _ := realPath(link)
	return filepath.Base(saved) == filepath.Base(target) || live == target
}

func (t stagedTree) hasLink() bool {
	return t.hasEntry(func(kind fs.FileMode) bool { return kind == fs.ModeSymlink })
}

func (t stagedTree) hasFile() bool {
	return t.hasEntry(func(kind fs.FileMode) bool { return !kind.IsDir() })
}

func (t stagedTree) hasEntry(matches func(kind fs.FileMode) bool) (found bool) {
	_ = filepath.WalkDir(t.Dir, func(_ string, entry fs.DirEntry, err error) error { // it returns no error
		if err == nil && matches(entry.Type()) {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}
