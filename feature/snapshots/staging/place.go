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

// Tree is what one run of restic has fetched into a stage.
type Tree struct {
	// Dir is restic's target.
	Dir string
	// Top is the folder of the backup whose entries go into the stage's target: "/", or a drive as in "/C".
	Top string
	// Wanted are the paths that were asked for. None means everything.
	Wanted []string
	// Links are the links for whose sake the tree was fetched, by their paths in the backup. The tree is
	// placed only where their owners could write.
	Links []Link
	// Accounts has the names behind the numbers of the tree's owners.
	Accounts restic.Accounts
	// Unowned is that of restic.Restored.
	Unowned map[string]bool
}

// File returns where a path of the backup lies in the tree.
func (t Tree) File(path string) string { return filepath.Join(t.Dir, filepath.FromSlash(path)) }

// Wants reports whether a path was asked for, and is not only on the way to one.
func (t Tree) Wants(path string) bool {
	return len(t.Wanted) == 0 || slices.ContainsFunc(t.Wanted, func(wanted string) bool { return restic.Contains(wanted, path) })
}

// placer is the state of Place.
type placer struct {
	*Stage
	tree      Tree
	overwrite bool
	// behindLinks are the backup's folders in whose places there are links. They are merged last, when
	// what the links point to has been restored.
	behindLinks []string
	// placed has the paths, without links, of the files and the whole folders that were put in place.
	placed map[string]bool
	// settled has the paths, without links, of the existing folders whose permissions have been dealt with.
	settled map[string]bool
	// unlinked has a replaced name of each existing file that still has other names, by its inode.
	unlinked map[uint64]string
	// copyOf has, for each inode of the tree with hard links, a label of the file that its latest name has
	// become. Names with different labels are no longer linked.
	copyOf map[uint64]string
}

// The labels of the staged file itself, and of a file that was kept.
const (
	stagedCopy   = "staged"
	existingCopy = "existing"
)

// Place moves a tree into the target. It replaces existing files and links, and the permissions of
// existing folders, only with overwrite.
func (s *Stage) Place(ctx context.Context, tree Tree, overwrite bool) {
	p := &placer{
		Stage: s, tree: tree, overwrite: overwrite,
		placed: map[string]bool{}, settled: map[string]bool{}, unlinked: map[uint64]string{}, copyOf: map[uint64]string{},
	}
	target := s.target
	for _, link := range tree.Links {
		target = target.through(link)
	}
	p.merge(ctx, tree.Top, target)

	for i := 0; i < len(p.behindLinks); i++ { // the list grows meanwhile
		name := p.behindLinks[i]
		err := p.mergeIntoExisting(ctx, name, target, strings.TrimPrefix(name[len(tree.Top):], "/"))
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; mount or create that folder first", err)
		}
		if err != nil {
			s.report.Fail(name, err.Error())
		}
	}
	for _, name := range slices.Sorted(maps.Values(p.unlinked)) {
		s.report.Warn("replaced files had other hard links, which keep the previous content", name)
	}
}

// merge places the entries of the backup's folder name in the folder to.
func (p *placer) merge(ctx context.Context, name string, to *folder) {
	_ = os.Chmod(p.tree.File(name), 0o700) // it may be read-only, and is not placed itself
	entries, err := os.ReadDir(p.tree.File(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.report.Fail(name, withoutPath(err).Error())
	}

	for _, entry := range entries {
		entryName := path.Join(name, entry.Name())
		if err := p.placeEntry(ctx, entryName, to); err != nil {
			p.report.Fail(entryName, withoutPath(err).Error())
		}
	}
}

func (p *placer) placeEntry(ctx context.Context, name string, to *folder) error {
	staged, err := os.Lstat(p.tree.File(name))
	if err != nil {
		return err
	}
	destination := to.at(staged.Name())
	shown := filepath.Join(to.path, staged.Name())

	existing, err := os.Lstat(destination)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return p.move(ctx, name, to)
	case err != nil:
		return err
	case staged.IsDir() && existing.IsDir():
		return p.mergeIntoExisting(ctx, name, to, staged.Name())
	case staged.IsDir() && IsLink(destination):
		p.behindLinks = append(p.behindLinks, name)
		return nil
	case existing.IsDir():
		return fmt.Errorf("%s is a folder, where the backup has a file or a link; move the folder away", shown)
	case p.wasPlaced(shown) && looksTheSame(staged, existing):
		return nil // the backup has this file twice, once through a link
	case p.wasPlaced(shown):
		return fmt.Errorf("a link leads to %s, where another file of the backup was restored", shown)
	case !p.tree.Wants(name):
		return fmt.Errorf("%s is a file, where the backup has a folder; move the file away", shown)
	case !p.overwrite:
		p.report.Skipped++
		p.noteCopy(name, staged, existingCopy)
		if staged.IsDir() {
			p.report.Warn("folders were not restored, because files have their names", name)
		}
		return nil
	}

	return p.replace(ctx, name, staged, existing, to)
}

func looksTheSame(a, b fs.FileInfo) bool {
	return a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// wasPlaced reports whether this restore has put a file there.
func (p *placer) wasPlaced(file string) bool {
	return p.placed[file] || (filepath.Dir(file) != file && p.wasPlaced(filepath.Dir(file)))
}

func (p *placer) mergeIntoExisting(ctx context.Context, name string, parent *folder, relative string) error {
	existing, err := parent.open(ctx, relative)
	if err != nil {
		return err
	}
	defer existing.close()

	finish, err := p.restorePermissions(name, existing)
	if err != nil {
		return err
	}
	p.merge(ctx, name, existing)
	finish()
	return nil
}

func (p *placer) replace(ctx context.Context, name string, staged, existing fs.FileInfo, to *folder) error {
	if err := to.checkWrite(ctx, existing); err != nil {
		return err
	}
	put := p.move
	if staged.IsDir() || resistsRename(existing) {
		put = p.swap
	}
	if err := put(ctx, name, to); errors.Is(err, syscall.EBUSY) {
		return errors.New("it is busy, as a file is when another is mounted over it")
	} else if err != nil {
		return err
	}

	if inode, hasOtherNames := inodeOf(existing); hasOtherNames {
		p.unlinked[inode] = name
	} else {
		delete(p.unlinked, inode)
	}
	return nil
}

// swap replaces an entry that cannot be renamed over. The old one comes back if that fails.
func (p *placer) swap(ctx context.Context, name string, to *folder) error {
	destination := to.at(path.Base(name))
	oldTarget, linkErr := os.Readlink(destination)
	if newTarget, _ := os.Readlink(p.tree.File(name)); linkErr == nil && newTarget == oldTarget {
		return nil // a junction stays one, whereas restic has made a symbolic link
	}

	aside := to.at(hiddenName())
	if err := os.Rename(destination, aside); err != nil {
		return err
	}
	if err := p.move(ctx, name, to); err != nil {
		return errors.Join(err, os.Rename(aside, destination))
	}
	_ = os.Remove(aside) // Windows refuses while a program has it open
	return nil
}

// move puts a file, or a folder with all that is in it, into the folder to.
func (p *placer) move(ctx context.Context, name string, to *folder) error {
	if err := to.checkWrite(ctx, nil); err != nil {
		return err
	}

	moved := p.measure(name)
	err := rename(p.tree.File(name), to.at(path.Base(name)))
	if errors.Is(err, syscall.EXDEV) {
		err = p.moveToOtherDisk(ctx, name, moved, to)
	} else if err == nil {
		p.countPlaced(moved, stagedCopy)
	}
	p.placed[filepath.Join(to.path, path.Base(name))] = err == nil
	return err
}

// contents sums up a staged file, or a folder with all that is in it.
type contents struct {
	// bytes leaves out the files in hardLinked.
	entries, bytes int64
	hardLinked     map[string]fs.FileInfo
}

func (p *placer) measure(name string) contents {
	sum := contents{hardLinked: map[string]fs.FileInfo{}}
	_ = filepath.Walk(p.tree.File(name), func(file string, info fs.FileInfo, err error) error { // it only counts
		sum.entries++
		switch {
		case err != nil || !info.Mode().IsRegular():
		case p.hasHardLinks(info):
			sum.hardLinked[filepath.ToSlash(file[len(p.tree.Dir):])] = info
		default:
			sum.bytes += info.Size()
		}
		return nil
	})
	return sum
}

// hasHardLinks is also true for the last name of a file whose other names have left the stage's disk.
func (p *placer) hasHardLinks(info fs.FileInfo) bool {
	inode, hardLinked := inodeOf(info)
	return hardLinked || p.copyOf[inode] != ""
}

func (p *placer) countPlaced(moved contents, copyName string) {
	p.report.Files += moved.entries
	p.report.Bytes += moved.bytes
	for name, info := range moved.hardLinked {
		if inode, _ := inodeOf(info); p.copyOf[inode] != copyName {
			p.report.Bytes += info.Size()
		}
		p.noteCopy(name, info, copyName)
	}
}

// noteCopy warns if the names of one file end up as different files.
func (p *placer) noteCopy(name string, info fs.FileInfo, copyName string) {
	if !p.hasHardLinks(info) {
		return
	}
	inode, _ := inodeOf(info)
	if previous := p.copyOf[inode]; previous != "" && previous != copyName {
		p.report.Warn("hard links have become separate files", name)
	}
	p.copyOf[inode] = copyName
}
