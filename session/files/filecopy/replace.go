package filecopy

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// This file decides whether the receiving end of a copy may replace what is at the target. If the
// sender is on the same machine, origin holds opaque IDs of the source and of what it links to, so
// that a copy never destroys its own source. Otherwise origin is empty.

// checkReplaceable returns the entry that a new file or link of this name would replace, or nil if
// there is none. It fails if that entry must not be replaced.
func (f *incomingFolder) checkReplaceable(name string) (fs.FileInfo, error) {
	if f.created { // this copy has created the folder
		return nil, nil
	}

	old, err := f.dir.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case old.IsDir():
		return nil, errFolderThere
	case old.Mode()&fs.ModeIrregular != 0:
		return nil, errReparseThere
	case isSpecial(old):
		return nil, errSpecialThere
	}
	return old, nil
}

// checkWritable refuses a regular file that the user may not write, since a rename needs
// permission on the folder only.
func checkWritable(old entry) error {
	isOwn := isOwnedByUser(old.info)
	isReadOnly := old.info.Mode()&0o200 == 0
	if !old.info.Mode().IsRegular() || isOwn && !isReadOnly {
		return nil
	}

	probe, _, err := openRegular(old.dir, old.name, os.O_WRONLY, old.info)
	switch {
	case err == nil:
		return probe.Close()
	case !errors.Is(err, fs.ErrPermission): // a running program can still be replaced
		return nil
	case isOwn:
		return errReadOnly
	}
	return err
}

func isLink(info fs.FileInfo) bool { return info.Mode().Type() == fs.ModeSymlink }

// checkFileOver checks that a file may replace old. It refuses to replace the source itself, a link
// to the source, or a link to something other than a regular file.
func (r *receiver) checkFileOver(old entry, origin fileIDs) error {
	linked := linkedTo(old.dir, old.name, old.info)
	switch {
	case r.isOrigin(old.info, origin), r.isOrigin(linked, origin):
		return errSameFile
	case linked != nil && !linked.Mode().IsRegular():
		return errLinkToOther
	}
	return nil
}

// checkLinkOver checks that a link may replace old. It refuses to replace the source link itself,
// or the file that the link points to, either at the source or from its new place.
func (r *receiver) checkLinkOver(old entry, target string, origin fileIDs) error {
	switch {
	case r.isOrigin(old.info, origin) && isLink(old.info):
		return errSameFile
	case r.isOrigin(old.info, origin):
		return errSelfLink
	}

	if oldTarget, _ := old.dir.Readlink(old.name); oldTarget != target && leadsTo(old, target) {
		return errSelfLink
	}
	return checkWritable(old)
}

// isOrigin reports whether info is the source or its link target, whose IDs the sender has sent.
func (r *receiver) isOrigin(info fs.FileInfo, origin fileIDs) bool {
	return origin != "" && origin.containsID(r.idKey.fileID(info))
}

// leadsTo reports whether a link with this target, put in e's place, would point to itself. Another
// hard link to the same file would outlast e, so it does not count.
func leadsTo(e entry, target string) bool {
	dir, name := filepath.Split(target)
	if !strings.EqualFold(name, e.name) {
		return false
	}
	if !filepath.IsAbs(target) {
		dir = systemPath(e.dir, dir)
	}

	targetDir, targetDirErr := os.Stat(dir + ".")
	entryDir, entryDirErr := e.dir.Lstat(".")
	named, namedErr := os.Lstat(dir + name)
	return errors.Join(targetDirErr, entryDirErr, namedErr) == nil && os.SameFile(targetDir, entryDir) && os.SameFile(named, e.info)
}

func (r *receiver) createLink(parent *incomingFolder, name, target string, attrs attributes, origin fileIDs) {
	if parent.dir == nil {
		return
	}

	old, err := parent.checkReplaceable(name)
	if err == nil {
		target, err = linkTarget(target)
	}
	if err == nil && old != nil {
		err = r.checkLinkOver(entry{parent.dir, name, old}, target, origin)
	}
	if err == nil {
		err = replaceWithLink(parent.dir, name, target)
	}
	if err != nil {
		r.reportFailure(displayPath(parent.dir, name), err)
		return
	}

	setLinkTime(parent.dir, name, attrs.modified)
	r.status.Links++
}

func replaceWithLink(dir folder, name, target string) error {
	if err := dir.Symlink(target, name); !errors.Is(err, fs.ErrExist) {
		return err
	}

	temporary := hiddenName(name, rand.Text())
	if err := dir.Symlink(target, temporary); err != nil {
		return err
	}

	err := dir.Rename(temporary, name)
	if err != nil {
		_ = dir.Remove(temporary) // the rename's error matters more
	}
	return err
}
