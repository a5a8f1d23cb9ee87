package filecopy

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// folder is the part of *os.Root that a copy uses. Names are single path elements.
type folder interface {
	Name() string
	Lstat(name string) (fs.FileInfo, error)
	OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error)
	OpenRoot(name string) (*os.Root, error)
	Mkdir(name string, mode fs.FileMode) error
	Readlink(name string) (string, error)
	Symlink(target, name string) error
	Rename(from, to string) error
	Remove(name string) error
	Chtimes(name string, accessed, modified time.Time) error
	Close() error
}

// namedFolder is a folder from the command line, as a prefix for names. Unlike an
// os.Root it needs no permission to list the folder.
type namedFolder string

func (f namedFolder) Name() string                           { return string(f) }
func (f namedFolder) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(f.Name() + name) }
func (f namedFolder) OpenRoot(name string) (*os.Root, error) { return os.OpenRoot(f.Name() + name) }
func (f namedFolder) Mkdir(name string, m fs.FileMode) error { return os.Mkdir(f.Name()+name, m) }
func (f namedFolder) Readlink(name string) (string, error)   { return os.Readlink(f.Name() + name) }
func (f namedFolder) Symlink(target, name string) error      { return os.Symlink(target, f.Name()+name) }

func (f namedFolder) Rename(from, to string) error { return os.Rename(f.Name()+from, f.Name()+to) }
func (f namedFolder) Remove(name string) error     { return os.Remove(f.Name() + name) }
func (namedFolder) Close() error                   { return nil }

func (f namedFolder) OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(f.Name()+name, flag|noFollow, mode)
}

func (f namedFolder) Chtimes(name string, accessed, modified time.Time) error {
	return os.Chtimes(f.Name()+name, accessed, modified)
}

// displayPath returns an entry's path for messages.
func displayPath(dir folder, name string) string { return filepath.Join(dir.Name(), name) }

// systemPath returns an entry's path for system calls. It is not cleaned, so that a .. after a link
// keeps its meaning.
func systemPath(dir folder, name string) string { return cmp.Or(dir.Name(), ".") + "/" + name }

// validName reports whether name is a single path element by the rules of Unix. The stricter rules
// of Windows fail only the entry, and not the whole copy: see seenNames.
func validName(name string) bool {
	isDotName := name == "." || name == ".."
	return name != "" && !isDotName && !strings.ContainsAny(name, "\x00/")
}

// openFolder opens a folder for which Lstat returned seen. An os.Root follows links that stay
// inside it, so openFolder checks that no link has replaced the folder since.
func openFolder(dir folder, name string, seen fs.FileInfo) (*os.Root, error) {
	root, err := dir.OpenRoot(name)
	if err != nil {
		return nil, err
	}

	info, err := root.Lstat(".")
	if err == nil && !stillThere(dir, name, seen, info) {
		err = errChanged
	}
	if err != nil {
		root.Close()
		return nil, err
	}
	return root, nil
}

// openRegular opens a regular file for which Lstat returned seen, and checks that no link or
// special file has replaced it since.
func openRegular(dir folder, name string, flag int, seen fs.FileInfo) (*os.File, fs.FileInfo, error) {
	var f *os.File
	err := retryWhileInUse(func() (err error) {
		f, err = dir.OpenFile(name, flag|noBlock, 0)
		return err
	})
	if err != nil {
		return nil, nil, err
	}

	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || !stillThere(dir, name, seen, info)) {
		err = errChanged
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// stillThere reports whether the opened file is the entry that was seen, or is the entry that has
// the name now. A file that was opened through a new link is neither.
func stillThere(dir folder, name string, seen, opened fs.FileInfo) bool {
	return os.SameFile(seen, opened) || isNamed(dir, name, opened)
}

// isNamed reports whether name is the opened file itself, and not a link to it.
func isNamed(dir folder, name string, opened fs.FileInfo) bool {
	current, err := dir.Lstat(name)
	return err == nil && os.SameFile(current, opened)
}

// eachName lists dir in batches until visit returns false.
func eachName(dir folder, visit func(name string) bool) error {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	for {
		names, err := f.Readdirnames(256)
		for _, name := range names {
			if !visit(name) {
				return nil
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
