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

// eraseFolder deletes a folder and its contents, and returns a summary for the job's output. It
// keeps each folder open and refers only to that folder's direct children, so a link that appears
// meanwhile cannot redirect it.
func (m machine) eraseFolder(ctx context.Context, folder string) (summary string, _ error) {
	root, names, err := splitFolder(folder)
	if err != nil {
		return "", err
	}
	if !filepath.IsAbs(root) {
		return "", errors.New("it is a path of another operating system")
	}
	// m.Root is the root of the machine's file system, which tests replace.
	if root == "/" {
		root = m.Root
	}

	parent, err := os.OpenRoot(root)
	if err != nil {
		return "", err
	}
	defer parent.Close()

	// Descend one name at a time. At the end, dir is the folder to erase, and parent contains it.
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

	parentMount, parentErr := mountOf(parent)
	folderMount, folderErr := mountOf(dir)
	if err := cmp.Or(parentErr, folderErr, checkLocal(dir)); err != nil {
		return "", err
	}

	e := eraser{mount: folderMount}
	e.emptyFolder(ctx, dir, "")
	_ = dir.Close()
	if e.failures == 0 && folderMount == parentMount { // a mount point stays, empty
		e.recordFailure("the folder itself", parent.Remove(names[len(names)-1]))
	}

	if e.failures > 0 {
		return "", fmt.Errorf("entries deleted: %d, left: %d, such as %w", e.deleted, e.failures, e.firstErr)
	}
	return fmt.Sprintf("entries deleted: %d", e.deleted), nil
}

// openFolder opens a folder in parent, and refuses a link to one.
func openFolder(parent *os.Root, name string) (*os.Root, error) {
	info, err := parent.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%q is a link or a file, and links are not followed", name)
	}

	dir, err := parent.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	if opened, err := dir.Stat("."); err != nil || !os.SameFile(info, opened) {
		_ = dir.Close()
		return nil, cmp.Or(err, fmt.Errorf("%q was replaced meanwhile", name))
	}
	return dir, nil
}

// eraser deletes files within one mount. It counts the entries that it cannot delete, and
// continues.
type eraser struct {
	mount             string
	deleted, failures int
	// firstErr is the first of these failures.
	firstErr error
}

// recordFailure counts an entry as not deleted, unless err is nil or says that the entry does not
// exist. It reports whether it counted the entry.
func (e *eraser) recordFailure(path string, err error) (failed bool) {
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return false
	}
	e.failures++
	e.firstErr = cmp.Or(e.firstErr, fmt.Errorf("%.300s (%w)", path, err))
	return true
}

// emptyFolder deletes the contents of dir. path is dir's path within the folder being erased.
func (e *eraser) emptyFolder(ctx context.Context, dir *os.Root, path string) {
	if mount, err := mountOf(dir); err != nil || mount != e.mount {
		e.recordFailure(path, cmp.Or(err, errors.New("another file system is mounted there")))
		return
	}

	list, err := dir.Open(".")
	// A folder that no longer exists is not a failure, but has nothing to delete either.
	if e.recordFailure(path, err) || err != nil {
		return
	}
	names, err := list.Readdirnames(-1)
	_ = list.Close()
	e.recordFailure(path, err)

	for _, name := range names {
		if e.recordFailure(path, ctx.Err()) {
			return
		}

		// Empty a subfolder first. The entry itself is removed only if nothing in it has failed.
		failuresBefore := e.failures
		entry := filepath.Join(path, name)
		if info, err := dir.Lstat(name); err == nil && info.IsDir() {
			if inner, err := openFolder(dir, name); !e.recordFailure(entry, err) && err == nil {
				e.emptyFolder(ctx, inner, entry)
				_ = inner.Close()
			}
		}

		if e.failures == failuresBefore && !e.recordFailure(entry, dir.Remove(name)) {
			e.deleted++
		}
	}
}
