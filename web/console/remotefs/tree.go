package remotefs

import (
	"cmp"
	"context"
	"io/fs"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/node/fault"
)

// treeEntry is a file, folder or link in a tree that is to be archived or deleted.
type treeEntry struct {
	path     Path
	mode     fs.FileMode
	size     int64
	modified time.Time
	parent   int   // index of its folder; -1 for a root
	err      error // why a folder could not be listed
}

func newTreeEntry(p Path, info fs.FileInfo, parent int) treeEntry {
	return treeEntry{path: p, mode: info.Mode(), size: info.Size(), modified: info.ModTime(), parent: parent}
}

// listTree lists roots and everything below them, each folder before its content, without following
// links. Callers list a tree before they work on it, so a tree over the limits is refused
// untouched.
func (f *FS) listTree(ctx context.Context, roots []Path) ([]treeEntry, error) {
	var all []treeEntry
	for _, root := range roots {
		if _, name := path.Split(string(root)); !isName(name) {
			return nil, fault.New(fault.Invalid, "%q is not an entry of a folder", root)
		}
		info, err := f.lstat(root)
		if err != nil {
			return nil, toFault(root, err)
		}
		all = append(all, newTreeEntry(root, info, -1))
	}

	size := 0
	for i := 0; i < len(all); i++ {
		if !all[i].mode.IsDir() {
			continue
		}

		dir := all[i].path
		infos, err := f.readDir(ctx, dir)
		all[i].err = toFault(dir, err)
		if err != nil && !isSkippable(all[i].err) {
			return nil, all[i].err
		}

		for _, info := range infos {
			p := dir.child(info.Name())
			size += len(p)
			if size > maxListedBytes || len(all) >= maxEntries {
				return nil, tooManyEntriesError(roots[0])
			}
			if len(p) > maxPath {
				return nil, toFault(roots[0], errTooDeep)
			}
			all = append(all, newTreeEntry(p, info, i))
		}
	}
	return all, nil
}

// isSkippable reports whether an error from toFault concerns one file only, going by the code of
// its message.
func isSkippable(err error) bool {
	code := fault.Of(err).Said.Code
	return code == fault.FileMissing || code == fault.FileDenied || code == fault.FileFailed
}

// Remove deletes files, links, and folders with their content. It stops at the first failure.
func (f *FS) Remove(ctx context.Context, paths []Path) error {
	all, err := f.listTree(ctx, paths)
	if err != nil {
		return err
	}

	files, groupCtx := errgroup.WithContext(ctx)
	files.SetLimit(parallelRequests)
	for _, entry := range all {
		if !entry.mode.IsDir() && groupCtx.Err() == nil {
			files.Go(func() error { return toFault(entry.path, f.client.Remove(string(entry.path))) })
		}
	}
	if err := files.Wait(); err != nil {
		return err
	}

	for _, entry := range slices.Backward(all) {
		if entry.mode.IsDir() && ctx.Err() == nil {
			if err := f.client.RemoveDirectory(string(entry.path)); err != nil {
				return cmp.Or(entry.err, toFault(entry.path, err))
			}
		}
	}
	return ctx.Err()
}
