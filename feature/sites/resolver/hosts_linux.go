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

// Any user can lock the hosts file, so a node waits for lockTries times lockPause and
// then goes on without the lock.
const (
	lockTries = 100
	lockPause = 20 * time.Millisecond
)

func (h HostsFile) rewrite(change func([]byte) []byte) error {
	err := rewrite(h.Path, change)
	if !errors.Is(err, unix.EROFS) || h.Unconfined == nil {
		return err
	}
	own, _ := os.Stat(h.Path)
	return h.Unconfined(func() error {
		if system, _ := os.Stat(h.Path); system != nil && !os.SameFile(own, system) {
			return err // the node was given a file of its own
		}
		return rewrite(h.Path, change)
	})
}

func rewrite(path string, change func([]byte) []byte) error {
	f, err := openLocked(path)
	if err != nil {
		return err
	}
	defer f.Close()
	old, err := readHosts(f)
	if err != nil {
		return err
	}
	if text := change(old); replace(f, text) != nil {
		return overwrite(f, old, text)
	}
	return nil
}

// openLocked keeps the nodes of several meshes from undoing each other's changes.
func openLocked(path string) (*os.File, error) {
	_, missing := os.Stat(path)
	for try := 0; ; try++ {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return nil, err
		}
		if missing != nil {
			_ = f.Chmod(0o644) // whatever the umask
		}
		held := !disk.TryLock(f, disk.FarByte)
		opened, _ := f.Stat()
		if now, _ := os.Stat(path); !held && os.SameFile(opened, now) || try == lockTries {
			return f, nil
		}
		_ = f.Close()
		<-time.After(lockPause)
	}
}

// replace renames a new file over f, or over what f links to. It has f's owner, mode
// and extended attributes, which hold ACLs and the SELinux label.
func replace(f *os.File, text []byte) error {
	path, err := filepath.EvalSymlinks(f.Name())
	if err != nil {
		return err
	}
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS, &st); err != nil {
		return err
	}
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

// overwrite changes a file in place: a bind mount, or one on a full disk. It first
// reserves room with empty lines, then writes once from the first byte that differs,
// then cuts off what is left. After each step the file is a whole hosts file.
func overwrite(f *os.File, old, text []byte) error {
	empty := func(n int) []byte { return bytes.Repeat([]byte("\n"), max(n, 0)) }
	if _, err := f.WriteAt(empty(len(text)-len(old)), int64(len(old))); err != nil {
		return errors.Join(err, f.Truncate(int64(len(old))))
	}
	same := 0
	for same < min(len(old), len(text)) && old[same] == text[same] {
		same++
	}
	if _, err := f.WriteAt(append(text[same:], empty(len(old)-len(text))...), int64(same)); err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Truncate(int64(len(text))))
}
