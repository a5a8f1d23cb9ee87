package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"warren/internal/disk"
	"warren/node/fault"
)

// DirMode is the mode of a node's state folder, and KeyMode the mode of the secrets in it.
const (
	DirMode = 0o711
	KeyMode = 0o600
)

// Create creates the state folder and any missing parents, and checks it. A new folder gets mode
// 0711, and an existing folder keeps its mode. On Windows the folder gets its own access list.
func (d Dir) Create() error {
	parent := filepath.Dir(string(d))
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return explainOSError(err, "make folder", parent)
	}
	if err := d.ensureDir(); err != nil {
		return err
	}
	return d.Check()
}

// Check verifies that a node can use the folder: it exists, is a folder, belongs to this user,
// cannot be changed by others, and is writable. Each error names the folder, and has a hint for the
// user (Try). A missing folder also has a reason code for programs (Because).
func (d Dir) Check() error {
	info, err := os.Stat(string(d))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "state folder %s does not exist", d).
			Try("%s", JoinHint).Because("no-state")
	case err != nil:
		return explainOSError(err, "look at state folder", string(d))
	case !info.IsDir():
		return fault.New(fault.Invalid, "state folder %s is not a folder", d).Try("another --state DIR")
	}

	if err := d.checkOwnership(info); err != nil {
		return err
	}
	return d.Writes()
}

// Writes checks that the folder is writable. It writes a test file, because mode bits do not reveal
// read-only mounts, full disks or access lists.
func (d Dir) Writes() error {
	f, err := os.CreateTemp(string(d), tempPattern)
	if err != nil {
		return explainOSError(err, "write to state folder", string(d))
	}

	_, err = f.Write(make([]byte, probeSize))
	err = errors.Join(err, f.Close(), removeFile(f.Name()))
	if err != nil {
		return explainOSError(err, "write to state folder", string(d))
	}
	return nil
}

// probeSize is the size of the test file, which matches the state files of a small mesh.
const probeSize = 16 << 10

// Full returns an error if the folder's file system is full or read-only, and otherwise nil. It
// writes a test file only if the file system's statistics leave doubt.
func (d Dir) Full() error {
	const plenty = 1 << 20
	free, files, err := Space(d)
	hasSpace := err == nil && free > plenty && files > 0
	if hasSpace && !isReadOnly(d) {
		return nil
	}

	if err := d.Writes(); disk.Unwritable(err) { // other failures say nothing about the disk
		return err
	}
	return nil
}

// explainOSError adds a fault kind and a hint for the user to an operating system's error. action
// says what was attempted with path.
func explainOSError(err error, action, path string) error {
	// Unwrap a PathError, because the message already has the path.
	var p *fs.PathError
	cause := err
	if errors.As(err, &p) {
		cause = p.Err
	}

	switch {
	case disk.ReadOnly(err):
		out := fault.New(fault.Denied, "cannot %s %s: the file system is read-only", action, path).
			Try("another --state DIR, or mount it writable")
		out.Err = cause
		return out
	case errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "cannot %s %s: %w", action, path, cause).
			Try("run as its owner or as " + Admin + ", or another --state DIR")
	case disk.Full(err):
		return fault.New(fault.Unavailable, "cannot %s %s: %w", action, path, cause).Try("free some space")
	case errors.Is(err, syscall.ENOTDIR):
		return fault.New(fault.Invalid, "cannot %s %s: %w", action, path, cause).Try("another --state DIR")
	}
	return fmt.Errorf("cannot %s %s: %w", action, path, cause)
}
