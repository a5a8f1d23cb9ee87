package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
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
	// described is set once the snapshot's first tree is fetched.
	described restic.Snapshot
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
	if err == nil && tree.described.ID == "" {
		err = r.describe(ctx, repo, &tree)
	}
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
	tree.Unowned = restored.Unowned
	r.protectDump(tree)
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
		if !r.hasFetched(path) {
			r.report.Fail(path, "nothing of that name could be fetched from the backup")
		}
	}
}

func (r *restore) hasFetched(path string) bool {
	return slices.ContainsFunc(r.trees, func(tree stagedTree) bool { return tree.has(path) })
}

// describe adds to a fetched tree what its snapshot says about it.
func (r *restore) describe(ctx context.Context, repo restic.Repository, tree *stagedTree) (err error) {
	if tree.described, err = repo.Describe(ctx, tree.snapshot); err != nil {
		return err
	}
	if r.goesByName() {
		tree.Accounts, err = r.savedAccounts(ctx, repo, tree.described)
	}

	// The folders above the plan's paths are only on the way, also in a restore of everything.
	if len(tree.Wanted) == 0 && !tree.described.IsDump() {
		tree.Wanted = tree.savedPaths()
	}
	return err
}

func (t stagedTree) savedPaths() (paths []string) {
	for _, path := range t.described.Paths {
		paths = append(paths, restic.SnapshotPath(path))
	}
	return paths
}

func (t stagedTree) has(path string) bool {
	_, err := os.Lstat(t.File(path))
	return err == nil
}

// protectDump closes a dump to other users. restic saves every stream as readable by all.
func (r *restore) protectDump(tree stagedTree) {
	if !tree.described.IsDump() {
		return
	}
	dumps, _ := os.ReadDir(tree.Dir) // what cannot be read cannot be placed
	for _, dump := range dumps {
		if dump.Type().IsRegular() && staging.MakePrivate(tree.File(dump.Name()), false) != nil {
			r.report.Warn("this disk cannot keep other users from reading a dump", dump.Name())
		}
	}
}

// savedLink is a path of the plan that is a link to a file. The target follows it among the snapshot's paths.
type savedLink struct {
	staging.Link
	target string
}

// savedLinks returns those that the tree has.
func (t stagedTree) savedLinks() (links []savedLink) {
	paths := t.savedPaths()
	for i := 1; i < len(paths); i++ {
		link, err := staging.LinkAt(t.File(paths[i-1]), paths[i-1])
		if err == nil && pointsTo(t, link.Path, paths[i]) && restic.Contains(t.Top, paths[i]) {
			links = append(links, savedLink{link, paths[i]})
		}
	}
	return links
}

// dropUsersTargets takes the files out of a tree that only a user's link has brought into the backup,
// unless they were named. fetchLinkTargets gets them again, bound by the rights of that user.
func (r *restore) dropUsersTargets(tree stagedTree, links []savedLink) (remaining []savedLink, _ error) {
	ofPlan := tree.savedPaths()
	for _, link := range links {
		if i := slices.Index(ofPlan, link.target); i >= 0 {
			ofPlan = slices.Delete(ofPlan, i, i+1)
		}
	}

	var dropped []string
	for _, link := range links {
		isBehindUser := slices.Contains(dropped, link.Path)
		if !isBehindUser {
			remaining = append(remaining, link)
		}
		info, err := os.Lstat(tree.File(link.target))
		isAskedFor := slices.Contains(r.permit.GetPaths(), link.target) ||
			slices.ContainsFunc(ofPlan, func(path string) bool { return restic.Contains(path, link.target) })
		if err != nil || info.IsDir() || isAskedFor || (!link.IsUsers() && !isBehindUser) {
			continue
		}
		if err := tree.Drop(link.target); err != nil {
			return nil, err
		}
		dropped = append(dropped, link.target)
	}
	return remaining, nil
}

// fetchLinkTargets fetches the files that were saved because a path of the plan is a link to them.
func (r *restore) fetchLinkTargets(ctx context.Context, tree stagedTree) (err error) {
	links := tree.savedLinks()
	if r.isInPlace() {
		if links, err = r.dropUsersTargets(tree, links); err != nil {
			return err
		}
	}

	for _, link := range links {
		if r.hasFetched(link.target) || r.report.Failed[link.target] != "" {
			continue
		}
		isFolder := false
		err := r.repo.List(ctx, tree.snapshot, []string{link.target}, func(_ string, entry *snapshotv1.Entry) { isFolder = isFolder || entry.GetType() == "dir" })
		if err == nil && isFolder {
			continue // it is the plan's next path
		}

		next := tree
		next.Wanted = []string{link.target}
		if r.isInPlace() {
			next.Links = slices.Concat(tree.Links, []staging.Link{link.Link})
		}
		if err := r.fetch(ctx, next); err != nil {
			return err
		}
		r.reportAbsent(next.Wanted)
		r.report.Warn("the restore includes what links point to", link.Path+" -> "+link.target)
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

func (t stagedTree) hasFile() (found bool) {
	_ = filepath.WalkDir(t.Dir, func(_ string, entry fs.DirEntry, err error) error { // it returns no error
		if err == nil && !entry.IsDir() {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}
