package resolver

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/disk"
)

// Any user can lock the hosts file. So a node tries the lock lockTries times, lockPause apart, and
// then goes on without it.
const (
	lockTries = 100
	lockPause = 20 * time.Millisecond
)

// rewriteFile applies change to the file. If the node's view of the file is read-only, it tries
// again through Unconfined.
func (h HostsFile) rewriteFile(change func([]byte) []byte) error {
	err := rewriteLocked(h.Path, change)
	if !errors.Is(err, unix.EROFS) || h.Unconfined == nil {
		return err
	}

	confined, _ := os.Stat(h.Path)
	return h.Unconfined(func() error {
		if system, _ := os.Stat(h.Path); system != nil && !os.SameFile(confined, system) {
			return err // the node was given a hosts file of its own
		}
		return rewriteLocked(h.Path, change)
	})
}

// rewriteLocked locks the file and applies change to it. It replaces the file atomically if it can,
// and otherwise overwrites it in place.
func rewriteLocked(path string, change func([]byte) []byte) error {
	f, err := openLocked(path)
	if err != nil {
		return err
	}
	defer f.Close()

	old, err := readHosts(f)
	if err != nil {
		return err
	}
	if text := change(old); replaceFile(f, text) != nil {
		return overwriteInPlace(f, old, text)
	}
	return nil
}

// openLocked opens or creates the file and locks it, so that the nodes of several meshes do not
// undo each other's changes.
func openLocked(path string) (*os.File, error) {
	_, statErr := os.Stat(path)
	for try := 0; ; try++ {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return nil, err
		}
		if statErr != nil {
			_ = f.Chmod(0o644) // a new file gets this mode despite the umask
		}

		// The file may have been replaced since it was opened, and then its lock is worthless.
		lockedByOther := !disk.TryLock(f, disk.FarByte)
		opened, _ := f.Stat()
		if current, _ := os.Stat(path); !lockedByOther && os.SameFile(opened, current) || try == lockTries {
			return f, nil
		}
		_ = f.Close()
		<-time.After(lockPause)
	}
}

// replaceFile renames a new file with the given text over f, or over f's target if f is a symbolic
// link. The new file gets f's owner, mode and extended attributes, which hold ACLs and the SELinux
// label.
func replaceFile(f *os.File, text []byte) error {
	path, err := filepath.EvalSymlinks(f.Name())
	if err != nil {
		return err
	}

	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS, &st); err != nil {
		return err
	}
	// A rename cannot replace a mount point, would separate the file from its other hard links, and
	// must not replace a special file.
	if st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || st.Nlink > 1 || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return fmt.Errorf("%s cannot be replaced", path)
	}

	temp := path + ".warren-new"
	_ = os.Remove(temp) // left by a crash
	next, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return disk.Commit(next, path, disk.SyncFile, func(next *os.File) error {
		_, err := next.Write(text)
		return errors.Join(err, disk.CopyAccess(next, f))
	})
}

// overwriteInPlace changes a file that cannot be replaced, such as a bind mount or a file on a full
// disk. It first reserves room by appending empty lines, then writes once from the first byte that
// differs, and then cuts off the excess. After each step the file is a complete hosts file.
func overwriteInPlace(f *os.File, old, text []byte) error {
	emptyLines := func(n int) []byte { return bytes.Repeat([]byte("\n"), max(n, 0)) }
	if _, err := f.WriteAt(emptyLines(len(text)-len(old)), int64(len(old))); err != nil {
		return errors.Join(err, f.Truncate(int64(len(old))))
	}

	commonPrefix := 0
	for commonPrefix < min(len(old), len(text)) && old[commonPrefix] == text[commonPrefix] {
		commonPrefix++
	}
	if _, err := f.WriteAt(append(text[commonPrefix:], emptyLines(len(old)-len(text))...), int64(commonPrefix)); err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Truncate(int64(len(text))))
}
