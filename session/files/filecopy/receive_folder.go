package filecopy

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// ownerAccess is the permissions that the owner needs to fill a folder.
const ownerAccess = 0o700

// incomingFolder is a folder that the receiving end of a copy is filling. A read-only folder is
// made writable meanwhile, and gets its mode and time when it is finished.
type incomingFolder struct {
	dir       folder       // nil if it failed: its entries are then refused silently
	modified  *time.Time   // nil for the target itself, which keeps its own time
	finalMode *fs.FileMode // the mode to restore, if it lacks ownerAccess
	created   bool         // the folder is new, so it has no entries to look for
	marker    string       // the file that marks the folder as an unfinished copy, if any
	names     seenNames
	handle    *os.File     // opened by createWhole
	withheld  *fs.FileMode // set by limitNew
}

func (f *incomingFolder) close() {
	if f.dir != nil {
		_ = f.restoreMode() // the next attempt will try again
		f.dir.Close()
	}
	if f.handle != nil {
		f.handle.Close()
	}
}

// createWhole is the fast path for a small new file, and reports whether it succeeded. If not, the
// ordinary path will succeed or report the reason.
func (f *incomingFolder) createWhole(name string, data []byte, attrs attributes) bool {
	if f.handle == nil {
		f.handle, _ = f.dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	}
	return f.handle != nil && attrs.mode == attrs.mode.Perm() && createWhole(f.handle, name, data, attrs)
}

// enterFolder makes name the current folder. origin identifies the source if it is on this machine.
func (r *receiver) enterFolder(parent *incomingFolder, name string, attrs attributes, origin fileIDs) {
	f := &incomingFolder{}
	r.folderStack = append(r.folderStack, f)
	if parent.dir == nil {
		return
	}

	info, err := f.findOrCreate(parent.dir, name, attrs)
	if err == nil && r.isOrigin(info, origin) {
		err = errIntoItself
	}
	if err == nil {
		err = f.openForWriting(entry{parent.dir, name, info}, attributes{r.limitNew(parent, attrs.mode), attrs.modified}, r.Preserve && hasModes)
	}
	if err != nil {
		r.reportFailure(displayPath(parent.dir, name), err)
		return
	}

	r.warnOfFolderMode(f, attrs.mode)

	// If the folder gets the target's name, mark it as unfinished. Otherwise repeating an
	// interrupted `cp -r a b` would find that b exists, and start over in b/a.
	if parent == r.folderStack[0] && r.target.name != "" {
		f.marker = r.markerName()
		if marker, err := f.dir.OpenFile(f.marker, createNew, 0o600); err == nil {
			marker.Close()
		}
	}
}

// findOrCreate returns the folder of this name, which it creates if need be.
func (f *incomingFolder) findOrCreate(parent folder, name string, attrs attributes) (fs.FileInfo, error) {
	info, err := parent.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		if err = parent.Mkdir(name, attrs.mode.Perm()|ownerAccess); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		f.created = err == nil
		info, err = parent.Lstat(name)
	}

	switch {
	case err != nil:
		return nil, err
	case isLink(info):
		return nil, errLinkThere
	case info.Mode()&fs.ModeIrregular != 0:
		return nil, errReparseThere
	case !info.IsDir():
		return nil, errFileThere
	}
	return info, nil
}

// openForWriting opens the folder, and makes it writable for its owner. A new folder gets the
// source's mode at once, because the next attempt will see an existing folder and keep its mode.
// With preserve an existing folder gets it too.
func (f *incomingFolder) openForWriting(e entry, attrs attributes, preserve bool) error {
	root, err := openFolder(e.dir, e.name, e.info)
	if err != nil {
		return err
	}
	f.dir = root
	if e.name == contentsOnly { // a source such as "dir/." leaves the target's mode and time alone
		return nil
	}
	f.modified = &attrs.modified

	// Choose the final mode. An existing folder keeps its mode, but if a killed copy has left it
	// widened, the mode file has the owner's original permissions.
	current := e.info.Mode() &^ fs.ModeType
	mode := current
	if !f.created {
		if modeFile, err := root.Lstat(modeFileName()); err == nil && modeFile.Mode().IsRegular() && isOwnedByUser(modeFile) {
			mode = current&^ownerAccess | modeFile.Mode()&ownerAccess
			f.finalMode = &mode
		}
	}
	if f.created || preserve {
		mode = attrs.mode | current&fs.ModeSetgid // keep the setgid bit of a shared folder
	}

	// Give the owner full access for now.
	if mode|ownerAccess != current {
		if err := setFolderMode(root, mode|ownerAccess); err != nil {
			return ignoreIfImpossible(err)
		}
	}

	// If that must be undone later, record it on disk too.
	if mode&ownerAccess != ownerAccess {
		f.finalMode = &mode
		if modeFile, err := root.OpenFile(modeFileName(), createNew, mode&ownerAccess); err == nil {
			modeFile.Close()
		}
	}
	return nil
}

// modeFileName names an empty file in a folder that was made writable for a copy. The file has the
// owner's former permissions, so that the next copy can restore them if this one is killed.
func modeFileName() string { return hiddenName("", "/mode") }

// restoreMode restores the mode that openForWriting has widened.
func (f *incomingFolder) restoreMode() error {
	mode := f.finalMode
	if mode == nil {
		return nil
	}

	f.finalMode = nil
	_ = f.dir.Remove(modeFileName()) // a concurrent copy may have been first
	return ignoreIfImpossible(setFolderMode(f.dir, *mode))
}

func setFolderMode(dir folder, mode fs.FileMode) error {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Chmod(mode)
}

// finishFolder runs after a folder's last entry. It removes the copy's own hidden files, and sets
// the folder's time and mode.
func (r *receiver) finishFolder(f *incomingFolder) {
	defer f.close()
	if f.modified == nil {
		return
	}

	if f.marker != "" {
		_ = f.dir.Remove(f.marker) // a concurrent copy may have been first
	}
	if f.finalMode != nil {
		_ = f.dir.Remove(modeFileName()) // before the time is set
	}

	if err := errors.Join(ignoreIfImpossible(f.dir.Chtimes(".", time.Time{}, *f.modified)), f.restoreMode()); err != nil {
		r.reportFailure(f.dir.Name(), err)
		return
	}
	r.status.Folders++
}

// ignoreIfImpossible drops the error for attributes that cannot be set: on another user's entry, or
// on a file system without them.
func ignoreIfImpossible(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
