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

// maxLinks bounds the links that one path may pass, as in Linux.
const maxLinks = 40

// folder is an open folder of the target.
type folder struct {
	file *os.File
	// path is where it was when it was opened, without links.
	path string
	// links are the users' links through which it was reached.
	links []Link
	// writable is set once the owners of those links are known to have the right to write here.
	writable bool
	// sameDisk is a hidden folder from which files can be renamed into this one, once one is needed.
	sameDisk *hiddenFolder
}

// at returns a path to an entry that holds even if the folder is renamed.
func (f *folder) at(name string) string {
	const separator = string(filepath.Separator)
	return strings.TrimSuffix(pinnedPath(f), separator) + separator + name
}

func (f *folder) close() { _ = f.file.Close() } // nothing was written to the handle

// child opens an entry that is a folder, and no link.
func (f *folder) child(name string) (*folder, error) {
	path := filepath.Join(f.path, name)
	file, err := openFolder(f.at(name))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, withoutPath(err))
	}
	return &folder{file: file, path: path, links: slices.Clip(f.links)}, nil
}

// open opens the folder at an absolute or a relative path. It follows the links that are safe.
func (f *folder) open(ctx context.Context, path string) (*folder, error) {
	return f.walk(ctx, path, new(int))
}

func (f *folder) walk(ctx context.Context, path string, linksPassed *int) (*folder, error) {
	volume := filepath.VolumeName(path)
	names := filepath.ToSlash(path[len(volume):])
	current, err := f.openStart(volume, names)
	for name := range strings.SplitSeq(names, "/") {
		if err == nil && name != "" {
			parent := current
			current, err = parent.enter(ctx, name, linksPassed)
			parent.close()
		}
	}
	return current, err
}

// openStart opens the folder at which a path begins.
func (f *folder) openStart(volume, names string) (*folder, error) {
	if volume == "" && !strings.HasPrefix(names, "/") {
		return f.child(".")
	}
	if volume == "" {
		volume = filepath.VolumeName(f.path)
	}
	root := volume + string(filepath.Separator)
	file, err := openFolder(root)
	return &folder{file: file, path: root, links: slices.Clip(f.links)}, err
}

// enter opens an entry that is a folder, or a link to one.
func (f *folder) enter(ctx context.Context, name string, linksPassed *int) (*folder, error) {
	path := filepath.Join(f.path, name)
	for _, link := range f.links {
		if !userMay(ctx, link.UID, f, "-x") {
			return nil, link.errDenied(path)
		}
	}
	if !IsLink(f.at(name)) {
		return f.child(name)
	}

	*linksPassed++
	if *linksPassed > maxLinks {
		return nil, errLoop
	}
	isFirst := *linksPassed == 1
	target, uid, err := readLink(f.at(name))
	if err != nil {
		return nil, fmt.Errorf("the link %s was not followed: %w", path, withoutPath(err))
	}
	reached, err := f.through(Link{path, uid}).walk(ctx, target, linksPassed)
	if err != nil && isFirst {
		err = fmt.Errorf("%s is a link to %s, and cannot be followed: %w", path, target, err)
	}
	return reached, err
}

// through returns the same handle, bound by the rights of a link's owner.
func (f *folder) through(link Link) *folder {
	if !link.IsUsers() {
		return f
	}
	return &folder{file: f.file, path: f.path, links: append(slices.Clip(f.links), link)}
}

// checkWrite fails unless the owners of the links on the way could create an entry here. existing is
// the entry that would be replaced, or nil.
func (f *folder) checkWrite(ctx context.Context, existing fs.FileInfo) error {
	for _, link := range f.links {
		info, err := f.file.Stat()
		if err != nil {
			return err
		}
		if !f.writable && !userMay(ctx, link.UID, f, "-w") {
			return link.errDenied(f.path)
		}
		onlyOwnFiles := info.Mode()&fs.ModeSticky != 0 && ownerOf(info) != link.UID
		if onlyOwnFiles && existing != nil && ownerOf(existing) != link.UID {
			return link.errDenied(filepath.Join(f.path, existing.Name()))
		}
	}
	f.writable = true
	return nil
}

// makeFolder opens the folder at a clean, absolute path, and creates what is missing of it.
func makeFolder(ctx context.Context, path string) (*folder, error) {
	existing, openErr := new(folder).open(ctx, path)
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
	if err := os.Mkdir(parent.at(name), 0o700); errors.Is(err, fs.ErrExist) {
		return parent.open(ctx, name) // a dangling link, or the folder of another restore
	} else if err != nil {
		return nil, withoutPath(err)
	}
	return parent.newChild(name)
}

// newChild opens a folder that this restore has just created. Whoever could have created it could have
// filled it too, so the links on the way no longer count.
func (f *folder) newChild(name string) (*folder, error) {
	return (&folder{file: f.file, path: f.path}).child(name)
}

// IsLink reports whether a path is a symbolic link, or on Windows a junction or a mounted volume.
func IsLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// withoutPath strips the paths from a system call's error, since people could not find them.
func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	if linkErr, ok := errors.AsType[*os.LinkError](err); ok {
		return linkErr.Err
	}
	return err
}
