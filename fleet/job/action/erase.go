package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// erase deletes a folder with all that is in it. It holds each folder open and names only what
// is directly in it, so a link that appears meanwhile leads it nowhere.
func (m machine) erase(ctx context.Context, folder string) (said string, _ error) {
	root, names, err := splitFolder(folder)
	if err != nil {
		return "", err
	}
	if !filepath.IsAbs(root) {
		return "", errors.New("it is a path of another operating system")
	}
	if root == "/" {
		root = m.Root
	}
	parent, err := os.OpenRoot(root)
	if err != nil {
		return "", err
	}
	defer parent.Close()
	dir := parent
	for _, name := range names {
		parent = dir
		if dir, err = openFolder(parent, name); errors.Is(err, fs.ErrNotExist) {
			return "", errors.New("there is no such folder")
		} else if err != nil {
			return "", err
		}
		defer dir.Close()
	}
	outer, errOuter := mountOf(parent)
	own, errOwn := mountOf(dir)
	if err := cmp.Or(errOuter, errOwn, checkLocal(dir)); err != nil {
		return "", err
	}
	e := eraser{mount: own}
	e.empty(ctx, dir, "")
	_ = dir.Close()
	if e.left == 0 && own == outer { // a mount point stays, empty
		e.leave("the folder itself", parent.Remove(names[len(names)-1]))
	}
	if e.left > 0 {
		return "", fmt.Errorf("entries deleted: %d, left: %d, such as %w", e.deleted, e.left, e.first)
	}
	return fmt.Sprintf("entries deleted: %d", e.deleted), nil
}

// openFolder opens a folder in parent, and refuses a link to one.
func openFolder(parent *os.Root, name string) (*os.Root, error) {
	seen, err := parent.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !seen.IsDir() {
		return nil, fmt.Errorf("%q is a link or a file, and links are not followed", name)
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	if opened, err := dir.Stat("."); err != nil || !os.SameFile(seen, opened) {
		_ = dir.Close()
		return nil, cmp.Or(err, fmt.Errorf("%q was replaced meanwhile", name))
	}
	return dir, nil
}

// eraser deletes within one mount, and goes on past what it cannot delete.
type eraser struct {
	mount         string
	deleted, left int
	// first is why the first entry was left.
	first error
}

// leave counts an entry as left, if there is an error.
func (e *eraser) leave(path string, err error) (left bool) {
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return false
	}
	e.left++
	e.first = cmp.Or(e.first, fmt.Errorf("%.300s (%w)", path, err))
	return true
}

// empty deletes what is in dir, whose path below the named folder is path.
func (e *eraser) empty(ctx context.Context, dir *os.Root, path string) {
	if mount, err := mountOf(dir); err != nil || mount != e.mount {
		e.leave(path, cmp.Or(err, errors.New("another file system is mounted there")))
		return
	}
	list, err := dir.Open(".")
	if e.leave(path, err) || err != nil {
		return
	}
	names, err := list.Readdirnames(-1)
	_ = list.Close()
	e.leave(path, err)
	for _, name := range names {
		if e.leave(path, ctx.Err()) {
			return
		}
		before := e.left
		entry := filepath.Join(path, name)
		if seen, err := dir.Lstat(name); err == nil && seen.IsDir() {
			if inner, err := openFolder(dir, name); !e.leave(entry, err) && err == nil {
				e.empty(ctx, inner, entry)
				_ = inner.Close()
			}
		}
		if e.left == before && !e.leave(entry, dir.Remove(name)) {
			e.deleted++
		}
	}
}
