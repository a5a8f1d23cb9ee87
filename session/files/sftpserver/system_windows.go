package sftpserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/disk"
	"warren/session/files/winfs"
)

const noBlock = 0

func portableError(err error) error        { return winfs.Portable(err) }
func retryWhileInUse(f func() error) error { return winfs.Patiently(f) }

// removeFile treats a link to a folder as a file, as Unix does, and removes the link.
func removeFile(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return syscall.EISDIR
	}
	return os.Remove(path)
}

func createSymlink(target, path string) error {
	target, err := winfs.Path(withoutBackslashes(target))
	if err != nil {
		return err
	}
	return os.Symlink(filepath.FromSlash(target), path)
}

// renameToNew renames, unless another file has the new name. A change of case is allowed.
func renameToNew(from, to string) error {
	if strings.EqualFold(from, to) {
		return os.Rename(from, to)
	}
	if _, err := os.Lstat(to); err == nil {
		return syscall.EEXIST
	}
	return renameOver(from, to)
}

// renameOver renames, and keeps the access list of a file that it replaces, as ReplaceFile does.
// SFTP clients have no way to do that themselves.
func renameOver(from, to string) error {
	existing, err := os.Lstat(to)
	if err == nil && existing.IsDir() {
		if moved, err := os.Lstat(from); err != nil || !os.SameFile(moved, existing) {
			return syscall.EISDIR
		}
	}
	if err == nil && existing.Mode()&0o200 == 0 && existing.Mode().IsRegular() {
		return syscall.EACCES
	}

	if err == nil && existing.Mode().IsRegular() {
		old, oldErr := winfs.Open(to, windows.READ_CONTROL|windows.FILE_READ_ATTRIBUTES)
		f, err := winfs.Open(from, windows.READ_CONTROL|windows.FILE_READ_ATTRIBUTES|windows.FILE_WRITE_ATTRIBUTES)
		if errors.Join(oldErr, err) == nil {
			_ = disk.CopyAccess(f, old) // as far as the user's rights allow
		}
		_ = old.Close() // closing a nil file does nothing
		_ = f.Close()
	}

	return winfs.Replace(func() error { return os.Rename(from, to) }, func() error { return winfs.MayDelete(to) })
}

func (f *file) Chtimes(accessed, modified time.Time) error {
	return winfs.SetTimes(f.File, accessed, modified)
}

func setLinkAttributes(path string, a attributes) error {
	if info, err := os.Lstat(path); err == nil && attributesOf(info).mode&modeType == modeLink {
		return errUnsupported
	}
	return setAttributes(byPath(path), a)
}

// attributesOf converts info for SFTP. It reports a junction as a link, so that clients do not
// descend into it.
func attributesOf(info fs.FileInfo) attributes {
	mode := winfs.Mode(info.Mode())
	a := attributes{present: hasSize | hasMode | hasTimes, size: uint64(info.Size()), mode: uint32(mode.Perm()), modified: uint32(info.ModTime().Unix()), links: 1}
	data := info.Sys().(*syscall.Win32FileAttributeData)
	a.accessed = uint32(time.Unix(0, data.LastAccessTime.Nanoseconds()).Unix())

	switch {
	case mode.IsDir():
		a.mode |= modeFolder
	case mode&fs.ModeSymlink != 0, data.FileAttributes&syscall.FILE_ATTRIBUTE_DIRECTORY != 0:
		a.mode |= modeLink
	default:
		a.mode |= modeRegular
	}
	return a
}

func statFile(f *os.File) (attributes, error) {
	info, err := f.Stat()
	if err != nil {
		return attributes{}, err
	}
	return attributesOf(info), nil
}

func readEntries(dir *os.File) (entries []entry, _ error) {
	infos, err := dir.Readdir(entriesPerReply)
	for _, info := range infos {
		entries = append(entries, entry{info.Name(), attributesOf(info)})
	}
	return entries, err
}
