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

// Modes of the state folder and of secrets in it.
const (
	DirMode = 0o711
	KeyMode = 0o600
)

// Create makes the folder and its parents where they are missing, and checks it.
// The folder gets mode 0711, and one that is there keeps its mode; on Windows it
// gets an access list of its own.
func (d Dir) Create() error {
	parent := filepath.Dir(string(d))
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return explain(err, "make folder", parent)
	}
	if err := d.make(); err != nil {
		return err
	}
	return d.Check()
}

// Check tells whether a node can live in the folder: it is there, is a folder,
// belongs to this user, cannot be changed by others, and takes writes. Each
// refusal is a fault that names the folder and what to do.
func (d Dir) Check() error {
	info, err := os.Stat(string(d))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "state folder %s does not exist", d).
			Try("%s", JoinHint).Because("no-state")
	case err != nil:
		return explain(err, "look at state folder", string(d))
	case !info.IsDir():
		return fault.New(fault.Invalid, "state folder %s is not a folder", d).Try("another --state DIR")
	}
	if err := d.guarded(info); err != nil {
		return err
	}
	return d.Writes()
}

// Writes tells whether the folder takes changes. It writes, because mode bits
// alone do not tell of read-only mounts, full disks or access lists.
func (d Dir) Writes() error {
	f, err := os.CreateTemp(string(d), tempPattern)
	if err != nil {
		return explain(err, "write to state folder", string(d))
	}
	_, err = f.Write(make([]byte, probeSize))
	err = errors.Join(err, f.Close(), remove(f.Name()))
	if err != nil {
		return explain(err, "write to state folder", string(d))
	}
	return nil
}

// probeSize is what the state files of a small mesh take.
const probeSize = 16 << 10

// Full says why the folder takes no changes, full or read-only as it is; nil
// where it does. It writes in doubt only.
func (d Dir) Full() error {
	const plenty = 1 << 20
	if free, files, err := Space(d); err == nil && free > plenty && files > 0 && !readOnly(d) {
		return nil
	}
	if err := d.Writes(); disk.Unwritable(err) {
		return err
	}
	return nil
}

// explain gives an operating system's refusal the kind and hint a person
// needs; doing says what was tried with path.
func explain(err error, doing, path string) error {
	// The path stands in the sentence already.
	var p *fs.PathError
	cause := err
	if errors.As(err, &p) {
		cause = p.Err
	}
	switch {
	case disk.ReadOnly(err):
		out := fault.New(fault.Denied, "cannot %s %s: the file system is read-only", doing, path).
			Try("another --state DIR, or mount it writable")
		out.Err = cause
		return out
	case errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "cannot %s %s: %w", doing, path, cause).
			Try("run as its owner or as " + Admin + ", or another --state DIR")
	case disk.Full(err):
		return fault.New(fault.Unavailable, "cannot %s %s: %w", doing, path, cause).Try("free some space")
	case errors.Is(err, syscall.ENOTDIR):
		return fault.New(fault.Invalid, "cannot %s %s: %w", doing, path, cause).Try("another --state DIR")
	}
	return fmt.Errorf("cannot %s %s: %w", doing, path, cause)
}
