package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"warren/feature/snapshots/restic"
)

// Tree describes the files that one run of restic has fetched into a Stage.
type Tree struct {
	// Dir is the folder into which restic has restored the files.
	Dir string
	// Root is the folder of the backup whose entries go into the stage's target: "/", or a drive
	// such as "/C".
	Root string
	// Wanted lists the paths that the restore has asked for. If it is empty, everything is wanted.
	Wanted []string
	// Links are the saved links that point to the tree's files, if the tree was fetched only
	// because of them. The tree is then placed only where the links' owners could write.
	Links []Link
	// Accounts has the names of the user and group IDs in the tree.
	Accounts restic.Accounts
	// ChownFailed is the set of files that restic could not give their saved owners, from
	// restic.RestoreResult.
	ChownFailed map[string]bool
}

// StagedPath returns the location below Dir of a path in the backup.
func (t Tree) StagedPath(path string) string { return filepath.Join(t.Dir, filepath.FromSlash(path)) }

// Wants reports whether a path is at or below a wanted path. It is false for a folder that is only
// on the way to a wanted path.
func (t Tree) Wants(path string) bool {
	return len(t.Wanted) == 0 || slices.ContainsFunc(t.Wanted, func(wanted string) bool { return restic.Contains(wanted, path) })
}

// placer holds the state of one call of Place. In its methods, name is a path within the backup.
type placer struct {
	*Stage
	tree      Tree
	overwrite bool
	// deferredFolders lists the backup's folders for which the target has a link of the same name.
	// They are merged last, after the folders that the links point to have been restored.
	deferredFolders []string
	// placed is the set of files and whole folders that were put in place, by their paths with
	// links resolved.
	placed map[string]bool
	// permissionsHandled is the set of existing folders that restorePermissions has seen, by their
	// paths with links resolved.
	permissionsHandled map[string]bool
	// brokenHardLinks records the existing files that were replaced under one name but still have
	// other hard links. It maps such a file's inode to the replaced name.
	brokenHardLinks map[uint64]string
	// copyIDByInode detects hard links that end up as separate files. A copy ID identifies one file
	// in the target. For each staged file with several names, the map has the copy ID that the last
	// placed name got. Names with different copy IDs are no longer linked.
	copyIDByInode map[uint64]string
}

// These are the copy IDs of a staged file that was renamed into place, and of an existing file that
// was kept instead. Copies on other disks get their IDs from copyAndRename.
const (
	stagedCopyID   = "staged"
	existingCopyID = "existing"
)

// Place moves a tree's files into the stage's target. Only if overwrite is true does it replace
// existing files and links, and the permissions of existing folders. It records failures in the
// stage's report.
func (s *Stage) Place(ctx context.Context, tree Tree, overwrite bool) {
	p := &placer{
		Stage: s, tree: tree, overwrite: overwrite,
		placed: map[string]bool{}, permissionsHandled: map[string]bool{}, brokenHardLinks: map[uint64]string{}, copyIDByInode: map[uint64]string{},
	}

	target := s.target
	for _, link := range tree.Links {
		target = target.restrictedBy(link)
	}
	p.mergeFolder(ctx, tree.Root, target)

	// Merge the folders for which the target has a link, now that the folders which those links
	// point to are in place.
	for i := 0; i < len(p.deferredFolders); i++ {
		name := p.deferredFolders[i]
		err := p.mergeIntoExisting(ctx, name, target, strings.TrimPrefix(name[len(tree.Root):], "/"))
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; mount or create that folder first", err)
		}
		if err != nil {
			s.report.Fail(name, err.Error())
		}
	}

	for _, name := range slices.Sorted(maps.Values(p.brokenHardLinks)) {
		s.report.Warn("replaced files had other hard links, which keep the previous content", name)
	}
}

// mergeFolder places each entry of the staged folder name in dest.
func (p *placer) mergeFolder(ctx context.Context, name string, dest *folder) {
	// The staged folder may be read-only. Its mode can change, since only its entries are placed.
	_ = os.Chmod(p.tree.StagedPath(name), 0o700)
	entries, err := os.ReadDir(p.tree.StagedPath(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.report.Fail(name, withoutPath(err).Error())
	}

	for _, entry := range entries {
		entryName := path.Join(name, entry.Name())
		if err := p.placeEntry(ctx, entryName, dest); err != nil {
			p.report.Fail(entryName, withoutPath(err).Error())
		}
	}
}

// placeEntry moves the staged entry name into dest, or merges, replaces or skips it if dest already
// has an entry of that name.
func (p *placer) placeEntry(ctx context.Context, name string, dest *folder) error {
	staged, err := os.Lstat(p.tree.StagedPath(name))
	if err != nil {
		return err
	}
	destPath := dest.entryPath(staged.Name())
	realPath := filepath.Join(dest.path, staged.Name())

	existing, err := os.Lstat(destPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return p.moveEntry(ctx, name, dest)
	case err != nil:
		return err
	case staged.IsDir() && existing.IsDir():
		return p.mergeIntoExisting(ctx, name, dest, staged.Name())
	case staged.IsDir() && IsLink(destPath):
		p.deferredFolders = append(p.deferredFolders, name)
		return nil
	case existing.IsDir():
		return fmt.Errorf("%s is a folder, where the backup has a file or a link; move the folder away", realPath)
	case p.wasPlaced(realPath) && sameSizeAndTime(staged, existing):
		return nil // the backup has this file twice, once through a link
	case p.wasPlaced(realPath):
		return fmt.Errorf("a link leads to %s, where another file of the backup was restored", realPath)
	// An entry that is not wanted is a folder on the way to a wanted path. It never replaces a
	// file.
	case !p.tree.Wants(name):
		return fmt.Errorf("%s is a file, where the backup has a folder; move the file away", realPath)
	case !p.overwrite:
		p.report.Skipped++
		p.recordCopy(name, staged, existingCopyID)
		if staged.IsDir() {
			p.report.Warn("folders were not restored, because files have their names", name)
		}
		return nil
	}

	return p.replaceEntry(ctx, name, staged, existing, dest)
}

func sameSizeAndTime(a, b fs.FileInfo) bool {
	return a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// wasPlaced reports whether this restore has placed file, either by itself or with a folder above
// it.
func (p *placer) wasPlaced(file string) bool {
	return p.placed[file] || (filepath.Dir(file) != file && p.wasPlaced(filepath.Dir(file)))
}

// mergeIntoExisting merges the staged folder name into the existing folder at relativePath below
// parent, and restores that folder's permissions.
func (p *placer) mergeIntoExisting(ctx context.Context, name string, parent *folder, relativePath string) error {
	existing, err := parent.openPath(ctx, relativePath)
	if err != nil {
		return err
	}
	defer existing.close()

	finish, err := p.restorePermissions(name, existing)
	if err != nil {
		return err
	}
	p.mergeFolder(ctx, name, existing)
	finish()
	return nil
}

// replaceEntry puts the staged entry name in place of an existing file or link in dest.
func (p *placer) replaceEntry(ctx context.Context, name string, staged, existing fs.FileInfo, dest *folder) error {
	if err := dest.checkWrite(ctx, existing); err != nil {
		return err
	}

	put := p.moveEntry
	if staged.IsDir() || cannotRenameOver(existing) {
		put = p.swapEntry
	}
	if err := put(ctx, name, dest); errors.Is(err, syscall.EBUSY) {
		return errors.New("it is busy, as a file is when another is mounted over it")
	} else if err != nil {
		return err
	}

	// Remember a replaced file whose other names keep the old content. Forget it when its last name
	// is replaced.
	if inode, hasOtherNames := inodeOf(existing); hasOtherNames {
		p.brokenHardLinks[inode] = name
	} else {
		delete(p.brokenHardLinks, inode)
	}
	return nil
}

// swapEntry replaces an existing entry that a rename cannot overwrite. It moves the existing entry
// aside first, and moves it back if placing the staged entry fails.
func (p *placer) swapEntry(ctx context.Context, name string, dest *folder) error {
	destPath := dest.entryPath(path.Base(name))
	oldTarget, linkErr := os.Readlink(destPath)
	if newTarget, _ := os.Readlink(p.tree.StagedPath(name)); linkErr == nil && newTarget == oldTarget {
		return nil // keep an existing junction, which restic has restored as a symbolic link
	}

	aside := dest.entryPath(randomHiddenName())
	if err := os.Rename(destPath, aside); err != nil {
		return err
	}
	if err := p.moveEntry(ctx, name, dest); err != nil {
		return errors.Join(err, os.Rename(aside, destPath))
	}
	_ = os.Remove(aside) // Windows refuses while a program has it open
	return nil
}

// moveEntry moves the staged file or folder name, with all its contents, into dest.
func (p *placer) moveEntry(ctx context.Context, name string, dest *folder) error {
	if err := dest.checkWrite(ctx, nil); err != nil {
		return err
	}

	totals := p.measureEntry(name)
	err := renameEntry(p.tree.StagedPath(name), dest.entryPath(path.Base(name)))
	if errors.Is(err, syscall.EXDEV) {
		err = p.moveToOtherDisk(ctx, name, totals, dest)
	} else if err == nil {
		p.countPlaced(totals, stagedCopyID)
	}
	p.placed[filepath.Join(dest.path, path.Base(name))] = err == nil
	return err
}

// entryTotals describes the size of a staged file, or of a staged folder with all its contents.
type entryTotals struct {
	// entries counts files, links and folders. bytes is the size of the regular files that are not
	// in hardLinked.
	entries, bytes int64
	// hardLinked holds the files with several names, by their paths in the backup.
	hardLinked map[string]fs.FileInfo
}

func (p *placer) measureEntry(name string) entryTotals {
	totals := entryTotals{hardLinked: map[string]fs.FileInfo{}}
	// The callback returns no error.
	_ = filepath.Walk(p.tree.StagedPath(name), func(file string, info fs.FileInfo, err error) error {
		totals.entries++
		switch {
		// Only regular files add to the size.
		case err != nil || !info.Mode().IsRegular():
		case p.hasHardLinks(info):
			totals.hardLinked[filepath.ToSlash(file[len(p.tree.Dir):])] = info
		default:
			totals.bytes += info.Size()
		}
		return nil
	})
	return totals
}

// hasHardLinks reports whether a staged file has or had several names. The file's link count alone
// would miss the last name, once the other names have been moved to another disk.
func (p *placer) hasHardLinks(info fs.FileInfo) bool {
	inode, hardLinked := inodeOf(info)
	return hardLinked || p.copyIDByInode[inode] != ""
}

// countPlaced adds a placed entry to the report's totals. The bytes of a file with hard links count
// once for each copy.
func (p *placer) countPlaced(totals entryTotals, copyID string) {
	p.report.Files += totals.entries
	p.report.Bytes += totals.bytes
	for name, info := range totals.hardLinked {
		if inode, _ := inodeOf(info); p.copyIDByInode[inode] != copyID {
			p.report.Bytes += info.Size()
		}
		p.recordCopy(name, info, copyID)
	}
}

// recordCopy records the copy ID of a staged file with hard links. It warns if another name of the
// same file has ended up as a different copy.
func (p *placer) recordCopy(name string, info fs.FileInfo, copyID string) {
	if !p.hasHardLinks(info) {
		return
	}

	inode, _ := inodeOf(info)
	if previous := p.copyIDByInode[inode]; previous != "" && previous != copyID {
		p.report.Warn("hard links have become separate files", name)
	}
	p.copyIDByInode[inode] = copyID
}
