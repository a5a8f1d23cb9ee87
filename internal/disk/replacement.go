package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// ErrPartlyWritten means that a file was left with a mix of its old and its new content.
var ErrPartlyWritten = errors.New("the file is only partly overwritten")

// errAccessDiffers means that a file system accepted an owner, a mode or an ACL, but did not apply it.
var errAccessDiffers = errors.New("the new file cannot get the old one's owner, permissions and attributes")

// Replacement gives an existing regular file new content, and keeps its owner, mode, ACL,
// attributes and hard links. It renames the new file over the old one if all of those can be kept
// that way, and otherwise overwrites the old file in place.
//
// Call Prepare, sync Content, and call Finish; Do does all three. The caller must check that the
// user may write the old file, since a rename does not check that.
type Replacement struct {
	// Content is the complete new file, open for reading and writing.
	Content *os.File
	// OpenOld opens the old file with the given flag of os.OpenFile.
	OpenOld func(flag int) (*os.File, error)
	// Rename gives Content the old file's name.
	Rename func() error
	// InPlace is true if the old file is overwritten. The caller must then remove Content. Prepare
	// and Finish set InPlace if a rename is not possible.
	InPlace bool
}

// Prepare gives Content the old file's owner, mode, ACL and attributes, or else sets InPlace.
func (r *Replacement) Prepare() error {
	if r.InPlace {
		return nil
	}

	old, err := r.OpenOld(os.O_RDONLY)
	if errors.Is(err, fs.ErrPermission) { // An unreadable file may still be writable.
		r.InPlace = true
		return nil
	}
	if err != nil {
		return err
	}
	defer old.Close()

	// Overwrite in place if a rename would lose something. Content may already have some of the old
	// file's access rights, so make it private again.
	if !canRenameOver(old) || CopyAccess(r.Content, old) != nil {
		r.InPlace = true
		MakePrivate(r.Content)
	}
	return nil
}

// Finish puts the content in the old file's place.
func (r *Replacement) Finish() error {
	// Try the rename first. A file that is a mount point cannot be renamed over, so it is
	// overwritten in place instead.
	if !r.InPlace {
		err := r.Rename()
		if isMountPoint := errors.Is(err, syscall.EBUSY); !isMountPoint {
			return err
		}
		r.InPlace = true
	}

	content, err := r.Content.Stat()
	if err != nil {
		return err
	}
	old, err := r.OpenOld(os.O_WRONLY)
	if err != nil {
		return err
	}

	if err = reserveSpace(old, content.Size()); err == nil {
		err = Overwrite(old, r.Content, content.Size())
	}
	return cmp.Or(err, old.Close())
}

// Do carries out all steps of the replacement: Prepare, a sync of Content, and Finish.
func (r *Replacement) Do() error {
	if err := r.Prepare(); err != nil {
		return err
	}
	if err := r.Content.Sync(); err != nil {
		return err
	}
	return r.Finish()
}

// NewReplacement returns a Replacement for the file at path. It does not follow a symbolic link at
// path.
func NewReplacement(content *os.File, path string) *Replacement {
	return &Replacement{
		Content: content,
		OpenOld: func(flag int) (*os.File, error) { return openRegular(path, flag) },
		Rename:  func() error { return renameOpenFile(content, path) },
	}
}

func openRegular(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, flag|noFollow, 0)
	if err != nil {
		return nil, err
	}

	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		f.Close()
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return f, nil
}

// Overwritable is the part of *os.File that Overwrite uses. An SFTP client's file implements it
// too.
type Overwritable interface {
	io.WriterAt
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
	Sync() error
}

// Overwrite writes size bytes of content over f, and syncs f. It first writes the part that extends
// f, so that a full disk leaves the old content intact. An error after that step wraps
// ErrPartlyWritten.
func Overwrite(f Overwritable, content io.ReaderAt, size int64) error {
	old, err := f.Stat()
	if err != nil {
		return err
	}

	buffer := make([]byte, 1<<20)
	copyRange := func(from, to int64) error {
		n, err := io.CopyBuffer(io.NewOffsetWriter(f, from), io.NewSectionReader(content, from, to-from), buffer)
		if err == nil && n < to-from {
			return io.ErrUnexpectedEOF
		}
		return err
	}

	overlap := min(max(old.Size(), 0), size)
	if err := copyRange(overlap, size); err != nil {
		_ = f.Truncate(old.Size()) // the write's error is the more useful one
		return err
	}

	if err = copyRange(0, overlap); err == nil {
		err = cmp.Or(f.Truncate(size), f.Sync())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrPartlyWritten, err)
	}
	return nil
}

func syncEach(files []*os.File) error {
	for _, f := range files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return nil
}
