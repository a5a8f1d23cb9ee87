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

// member is a file, folder or link of a tree.
type member struct {
	path     Path
	mode     fs.FileMode
	size     int64
	modified time.Time
	parent   int   // index of its folder; -1 for a root
	err      error // why a folder could not be listed
}

func memberOf(p Path, info fs.FileInfo, parent int) member {
	return member{path: p, mode: info.Mode(), size: info.Size(), modified: info.ModTime(), parent: parent}
}

// tree lists roots and all below them, each folder before its content, and
// follows no link. It comes before any work, so a tree past the bounds is
// refused untouched.
func (f *FS) tree(ctx context.Context, roots []Path) ([]member, error) {
	var all []member
	for _, root := range roots {
		if _, name := path.Split(string(root)); !isName(name) {
			return nil, fault.New(fault.Invalid, "%q is not an entry of a folder", root)
		}
		info, err := f.lstat(root)
		if err != nil {
			return nil, explain(root, err)
		}
		all = append(all, memberOf(root, info, -1))
	}
	size := 0
	for i := 0; i < len(all); i++ {
		if !all[i].mode.IsDir() {
			continue
		}
		dir := all[i].path
		infos, err := f.readDir(ctx, dir)
		if all[i].err = explain(dir, err); err != nil && !skippable(all[i].err) {
			return nil, all[i].err
		}
		for _, info := range infos {
			p := dir.child(info.Name())
			if size += len(p); size > maxListed || len(all) >= maxEntries {
				return nil, tooManyEntries(roots[0])
			}
			if len(p) > maxPath {
				return nil, explain(roots[0], errTooDeep)
			}
			all = append(all, memberOf(p, info, i))
		}
	}
	return all, nil
}

// skippable reports whether a fault concerns one file only.
func skippable(err error) bool {
	code := fault.Of(err).Said.Code
	return code == fault.FileMissing || code == fault.FileDenied || code == fault.FileFailed
}

// Remove deletes files, links, and folders with their content. It stops at the first failure.
func (f *FS) Remove(ctx context.Context, paths []Path) error {
	all, err := f.tree(ctx, paths)
	if err != nil {
		return err
	}
	files, stopped := errgroup.WithContext(ctx)
	files.SetLimit(parallel)
	for _, m := range all {
		if !m.mode.IsDir() && stopped.Err() == nil {
			files.Go(func() error { return explain(m.path, f.client.Remove(string(m.path))) })
		}
	}
	if err := files.Wait(); err != nil {
		return err
	}
	for _, m := range slices.Backward(all) {
		if m.mode.IsDir() && ctx.Err() == nil {
			if err := f.client.RemoveDirectory(string(m.path)); err != nil {
				return cmp.Or(m.err, explain(m.path, err))
			}
		}
	}
	return ctx.Err()
}
