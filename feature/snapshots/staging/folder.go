package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxLinks is the maximum number of links on the way to one path, as in Linux.
const maxLinks = 40

// folder is an open folder in the destination of a restore. If the folder was reached through links
// that ordinary users own, a restore may enter it and write to it only if all those users could.
type folder struct {
	file *os.File
	// path is the folder's path at the time it was opened, with links resolved.
	path string
	// userLinks are the links of ordinary users that were followed to reach the folder.
	userLinks []Link
	// writeChecked is set once the owners of userLinks are known to have the right to write here.
	writeChecked bool
	// hiddenOnSameDisk is a hidden folder from which files can be renamed into this folder. It is
	// nil until a file has to be copied here from another disk.
	hiddenOnSameDisk *hiddenFolder
}

// entryPath returns a path to an entry of the folder. The path stays valid even if the folder is
// renamed.
func (f *folder) entryPath(name string) string {
	const separator = string(filepath.Separator)
	return strings.TrimSuffix(pinnedPath(f), separator) + separator + name
}

func (f *folder) close() { _ = f.file.Close() } // nothing was written to the handle

// openChild opens a subfolder. It fails if the entry is a link.
func (f *folder) openChild(name string) (*folder, error) {
	path := filepath.Join(f.path, name)
	file, err := openFolder(f.entryPath(name))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, withoutPath(err))
	}
	return &folder{file: file, path: path, userLinks: slices.Clip(f.userLinks)}, nil
}

// openPath opens the folder at path, which is absolute or relative to f. It follows a user's link
// only into folders that the user may enter.
func (f *folder) openPath(ctx context.Context, path string) (*folder, error) {
	return f.walkPath(ctx, path, new(int))
}

// walkPath implements openPath by opening the path's components one by one. linkCount counts the
// links that have been followed so far.
func (f *folder) walkPath(ctx context.Context, path string, linkCount *int) (*folder, error) {
	volume := filepath.VolumeName(path)
	names := filepath.ToSlash(path[len(volume):])
	current, err := f.openStart(volume, names)

	for name := range strings.SplitSeq(names, "/") {
		if err == nil && name != "" {
			parent := current
			current, err = parent.enterEntry(ctx, name, linkCount)
			parent.close()
		}
	}
	return current, err
}

// openStart opens the folder at which a path begins: f for a relative path, and otherwise the root
// of the volume. names is the path without its volume.
func (f *folder) openStart(volume, names string) (*folder, error) {
	if volume == "" && !strings.HasPrefix(names, "/") {
		return f.openChild(".")
	}

	if volume == "" {
		volume = filepath.VolumeName(f.path)
	}
	root := volume + string(filepath.Separator)
	file, err := openFolder(root)
	return &folder{file: file, path: root, userLinks: slices.Clip(f.userLinks)}, err
}

// enterEntry opens an entry of f that is a folder or a link to a folder. The owners of f's
// userLinks must have the right to enter f.
func (f *folder) enterEntry(ctx context.Context, name string, linkCount *int) (*folder, error) {
	path := filepath.Join(f.path, name)
	for _, link := range f.userLinks {
		if !userHasAccess(ctx, link.UID, f, "-x") {
			return nil, link.deniedError(path)
		}
	}
	if !IsLink(f.entryPath(name)) {
		return f.openChild(name)
	}

	*linkCount++
	if *linkCount > maxLinks {
		return nil, errLinkLoop
	}
	isFirstLink := *linkCount == 1
	target, uid, err := readLink(f.entryPath(name))
	if err != nil {
		return nil, fmt.Errorf("the link %s was not followed: %w", path, withoutPath(err))
	}

	reached, err := f.restrictedBy(Link{path, uid}).walkPath(ctx, target, linkCount)
	// Of a chain of links, the error names only the first.
	if err != nil && isFirstLink {
		err = fmt.Errorf("%s is a link to %s, and cannot be followed: %w", path, target, err)
	}
	return reached, err
}

// restrictedBy returns a folder that shares f's handle, but is also limited to the rights of the
// link's owner. It returns f itself if the link is not an ordinary user's.
func (f *folder) restrictedBy(link Link) *folder {
	if !link.IsUserOwned() {
		return f
	}
	return &folder{file: f.file, path: f.path, userLinks: append(slices.Clip(f.userLinks), link)}
}

// checkWrite fails unless the owners of f's userLinks could create an entry in f. existing is the
// entry that would be replaced, or nil.
func (f *folder) checkWrite(ctx context.Context, existing fs.FileInfo) error {
	for _, link := range f.userLinks {
		info, err := f.file.Stat()
		if err != nil {
			return err
		}
		if !f.writeChecked && !userHasAccess(ctx, link.UID, f, "-w") {
			return link.deniedError(f.path)
		}

		// In a sticky folder such as /tmp, a user may replace only their own files.
		ownFilesOnly := info.Mode()&fs.ModeSticky != 0 && ownerOf(info) != link.UID
		if ownFilesOnly && existing != nil && ownerOf(existing) != link.UID {
			return link.deniedError(filepath.Join(f.path, existing.Name()))
		}
	}

	f.writeChecked = true
	return nil
}

// makeFolder opens the folder at a clean, absolute path. It creates the folder and its parents if
// they are missing.
func makeFolder(ctx context.Context, path string) (*folder, error) {
	existing, openErr := new(folder).openPath(ctx, path)
	// Only a missing folder needs creating, and a missing root cannot be created.
	if !errors.Is(openErr, fs.ErrNotExist) || filepath.Dir(path) == path {
		return existing, openErr
	}

	parent, err := makeFolder(ctx, filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer parent.close()
	if err := parent.checkWrite(ctx, nil); err != nil {
		return nil, err
	}

	name := filepath.Base(path)
	if err := os.Mkdir(parent.entryPath(name), 0o700); errors.Is(err, fs.ErrExist) {
		// The entry is a dangling link, or another restore has just created it.
		return parent.openPath(ctx, name)
	} else if err != nil {
		return nil, withoutPath(err)
	}
	return parent.openCreatedChild(name)
}

// openCreatedChild opens a subfolder that this restore has just created. The result has no
// userLinks, since a user who could have created the folder could have filled it too.
func (f *folder) openCreatedChild(name string) (*folder, error) {
	return (&folder{file: f.file, path: f.path}).openChild(name)
}

// IsLink reports whether a path is a symbolic link, or on Windows a junction or a mounted volume.
func IsLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// withoutPath strips the paths from a system call's error. They are internal paths, such as those
// below /proc/self/fd, which would mean nothing to the user.
func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	if linkErr, ok := errors.AsType[*os.LinkError](err); ok {
		return linkErr.Err
	}
	return err
}
