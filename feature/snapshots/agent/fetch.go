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

// destination is a folder that receives a backup, or a part of one. Only a restore on Windows can
// have several destinations, one for each drive.
type destination struct {
	dir string
	// root is the folder of the backup whose entries go into dir: "/", or a drive such as "/C".
	root string
	// wanted lists the paths to restore. If it is empty, everything is restored.
	wanted []string
	// near is a path below dir. The files are staged as close to it as possible, so that they are
	// on its disk.
	near string
}

// permitDestination returns the folder that the permit names as the destination for all files.
func (r *restore) permitDestination() destination {
	return destination{dir: r.permit.GetDir(), root: "/", wanted: r.permit.GetPaths(), near: restic.SnapshotPath(r.permit.GetNear())}
}

// stagedTree is the files that one run of restic has fetched from one snapshot into a stage.
type stagedTree struct {
	staging.Tree
	stage      *staging.Stage
	snapshotID string
	// snapshot is restic's description of the snapshot. It is read when the snapshot's first tree
	// has been fetched.
	snapshot restic.Snapshot
}

// fetchAll creates a stage for each destination, and fetches the wanted files of every snapshot
// into it.
func (r *restore) fetchAll(ctx context.Context) error {
	destinations, err := r.listDestinations(ctx)
	if err != nil {
		return err
	}

	for _, dest := range destinations {
		stage, err := staging.New(ctx, dest.dir, dest.near, r.journal, &r.report)
		if err != nil {
			return fault.New(fault.Invalid, "%s cannot be used: %v", dest.dir, err).Try("another folder")
		}
		r.stages = append(r.stages, stage)

		for _, id := range r.snapshotIDs {
			tree := stagedTree{Tree: staging.Tree{Root: dest.root, Wanted: dest.wanted}, stage: stage, snapshotID: id}
			if err := r.fetchTree(ctx, tree); err != nil {
				return err
			}
		}
	}

	r.reportMissingPaths(r.permit.GetPaths())
	return nil
}

// fetchTree has restic restore a tree into its stage, and adds the tree to r.trees. If the snapshot
// fails as a whole, fetchTree records that in the report and returns nil, since the other snapshots
// may be intact.
func (r *restore) fetchTree(ctx context.Context, tree stagedTree) error {
	tree.Dir = tree.stage.Path(rand.Text()[:8])
	repo := r.repo
	repo.Folder = tree.stage.Folder()
	repo.Cache = tree.stage.Path("cache")

	restored, err := repo.Restore(ctx, tree.snapshotID, tree.Wanted, tree.Dir, r.reportProgress)
	// The tree of a link's target inherits the details from the tree with the link, so they are
	// read only once.
	if err == nil && tree.snapshot.ID == "" {
		err = r.readSnapshotDetails(ctx, repo, &tree)
	}
	if errors.Is(err, restic.ErrFailed) {
		r.reportFailedSnapshot(ctx, tree, err)
		return nil
	} else if err != nil {
		return err
	}

	r.fetched.Files += restored.Files
	r.fetched.Bytes += restored.Bytes
	r.fetched.TotalBytes += restored.TotalBytes
	r.readError = cmp.Or(r.readError, restored.ReadError)

	if err := tree.stage.DiscardIncomplete(tree.Dir, restored); err != nil {
		return err
	}
	tree.ChownFailed = restored.ChownFailed
	r.makeDumpPrivate(tree)
	r.trees = append(r.trees, tree)
	return r.fetchLinkTargets(ctx, tree)
}

func (r *restore) reportProgress(current restic.Result) {
	done := r.fetched
	_ = r.send(&snapshotv1.Progress{Files: done.Files + current.Files, Bytes: done.Bytes + current.Bytes, TotalBytes: done.TotalBytes + current.TotalBytes})
}

// reportFailedSnapshot reports the wanted paths of a snapshot as failed. If the snapshot's paths
// cannot be read, it reports the snapshot's ID instead.
func (r *restore) reportFailedSnapshot(ctx context.Context, tree stagedTree, cause error) {
	// A full disk is this machine's problem. Any other cause counts as a failure to read from the
	// store.
	if !isDiskFull(cause.Error()) {
		r.readError = cmp.Or(r.readError, cause.Error())
	}

	snapshot, err := r.repo.Describe(ctx, tree.snapshotID)
	if err != nil {
		r.report.Fail(fmt.Sprintf("snapshot %.8s", tree.snapshotID), cause.Error())
	}

	// Fail each wanted path that lies within a saved path, and each saved path that is wanted as a
	// whole.
	for _, saved := range snapshot.Paths {
		saved = restic.SnapshotPath(saved)
		for _, path := range append(slices.Clip(tree.Wanted), saved) {
			if restic.Contains(saved, path) && tree.Wants(path) {
				r.report.Fail(path, cause.Error())
			}
		}
	}
}

// reportMissingPaths reports as failed the paths that no fetched tree contains. restic skips such
// paths silently.
func (r *restore) reportMissingPaths(paths []string) {
	for _, path := range paths {
		if !r.hasFetched(path) {
			r.report.Fail(path, "nothing of that name could be fetched from the backup")
		}
	}
}

func (r *restore) hasFetched(path string) bool {
	return slices.ContainsFunc(r.trees, func(tree stagedTree) bool { return tree.hasPath(path) })
}

// readSnapshotDetails sets tree.snapshot, and the accounts and wanted paths that follow from that
// description.
func (r *restore) readSnapshotDetails(ctx context.Context, repo restic.Repository, tree *stagedTree) (err error) {
	if tree.snapshot, err = repo.Describe(ctx, tree.snapshotID); err != nil {
		return err
	}
	if r.matchesOwnersByName() {
		tree.Accounts, err = r.savedAccounts(ctx, repo, tree.snapshot)
	}

	// A restore of everything wants only the paths that the plan saved, and not the folders above
	// them.
	if len(tree.Wanted) == 0 && !tree.snapshot.IsDump() {
		tree.Wanted = tree.savedPaths()
	}
	return err
}

// savedPaths returns the paths that the backup gave to restic, as paths within the snapshot.
func (t stagedTree) savedPaths() (paths []string) {
	for _, path := range t.snapshot.Paths {
		paths = append(paths, restic.SnapshotPath(path))
	}
	return paths
}

func (t stagedTree) hasPath(path string) bool {
	_, err := os.Lstat(t.StagedPath(path))
	return err == nil
}

// makeDumpPrivate makes a restored dump inaccessible to other users, since restic saves every
// stream as readable by all. It does nothing for a tree that is not a dump.
func (r *restore) makeDumpPrivate(tree stagedTree) {
	if !tree.snapshot.IsDump() {
		return
	}

	dumps, _ := os.ReadDir(tree.Dir) // an unreadable tree cannot be placed either
	for _, dump := range dumps {
		if dump.Type().IsRegular() && staging.MakePrivate(tree.StagedPath(dump.Name()), false) != nil {
			r.report.Warn("this disk cannot keep other users from reading a dump", dump.Name())
		}
	}
}

// savedLink is a path of the plan that is a link to a file. The backup has saved both the link and
// its target, and the target comes directly after the link in the snapshot's list of paths.
type savedLink struct {
	staging.Link
	target string
}

// savedLinks returns the saved links that the tree contains.
func (t stagedTree) savedLinks() (links []savedLink) {
	paths := t.savedPaths()
	for i := 1; i < len(paths); i++ {
		link, err := staging.LinkAt(t.StagedPath(paths[i-1]), paths[i-1])
		if err == nil && linkPointsTo(t, link.Path, paths[i]) && restic.Contains(t.Root, paths[i]) {
			links = append(links, savedLink{link, paths[i]})
		}
	}
	return links
}

// dropUserLinkTargets removes from a tree the files that are in the backup only because a user's
// link points to them, unless the permit names them. fetchLinkTargets then fetches those files
// again, limited to the rights of the link's owner. In a chain of links, a removed file is itself
// one of links. The result has the links that are still in the tree.
func (r *restore) dropUserLinkTargets(tree stagedTree, links []savedLink) (remaining []savedLink, _ error) {
	// The plan's own paths are the saved paths without the links' targets.
	planPaths := tree.savedPaths()
	for _, link := range links {
		if i := slices.Index(planPaths, link.target); i >= 0 {
			planPaths = slices.Delete(planPaths, i, i+1)
		}
	}

	var dropped []string
	for _, link := range links {
		linkWasDropped := slices.Contains(dropped, link.Path)
		if !linkWasDropped {
			remaining = append(remaining, link)
		}

		info, err := os.Lstat(tree.StagedPath(link.target))
		isRequested := slices.Contains(r.permit.GetPaths(), link.target) ||
			slices.ContainsFunc(planPaths, func(path string) bool { return restic.Contains(path, link.target) })
		// A target stays if it is absent, is a folder, or was requested in its own right. It also
		// stays if its link is not a user's and is still in the tree.
		if err != nil || info.IsDir() || isRequested || (!link.IsUserOwned() && !linkWasDropped) {
			continue
		}
		if err := tree.Drop(link.target); err != nil {
			return nil, err
		}
		dropped = append(dropped, link.target)
	}
	return remaining, nil
}

// fetchLinkTargets fetches the targets of the tree's saved links, each into a tree of its own,
// unless they have been fetched already. In a restore in place, a target can be placed only where
// the link's owner could write.
func (r *restore) fetchLinkTargets(ctx context.Context, tree stagedTree) (err error) {
	links := tree.savedLinks()
	if r.isInPlace() {
		if links, err = r.dropUserLinkTargets(tree, links); err != nil {
			return err
		}
	}

	for _, link := range links {
		if r.hasFetched(link.target) || r.report.Failed[link.target] != "" {
			continue
		}
		isFolder := false
		err := r.repo.List(ctx, tree.snapshotID, []string{link.target}, func(_ string, entry *snapshotv1.Entry) { isFolder = isFolder || entry.GetType() == "dir" })
		if err == nil && isFolder {
			continue // a folder is the plan's next path, and not this link's target
		}

		targetTree := tree
		targetTree.Wanted = []string{link.target}
		if r.isInPlace() {
			targetTree.Links = slices.Concat(tree.Links, []staging.Link{link.Link})
		}
		if err := r.fetchTree(ctx, targetTree); err != nil {
			return err
		}
		r.reportMissingPaths(targetTree.Wanted)
		r.report.Warn("the restore includes what links point to", link.Path+" -> "+link.target)
	}
	return nil
}

// linkPointsTo reports whether the link in a tree points to target. It compares only base names,
// since the folders on the way may be links too. Older versions of warren saved only the two ends
// of a chain of links, so it also accepts a target to which the link resolves on this machine.
func linkPointsTo(tree stagedTree, link, target string) bool {
	savedTarget, err := os.Readlink(tree.StagedPath(link))
	if err != nil {
		return false
	}
	liveTarget, _ := realPath(link)
	return filepath.Base(savedTarget) == filepath.Base(target) || liveTarget == target
}

// hasFile reports whether the tree contains anything but folders.
func (t stagedTree) hasFile() (found bool) {
	// The callback returns no error.
	_ = filepath.WalkDir(t.Dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}
