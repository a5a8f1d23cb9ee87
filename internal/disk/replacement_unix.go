//go:build linux || darwin

package disk

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// noFollow also guards against a pipe in a file's place.
const noFollow = unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_NOCTTY

func renameOpen(f *os.File, to string) error { return os.Rename(f.Name(), to) }

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// canRenameOver reports whether CopyAccess covers all that old has.
func canRenameOver(old *os.File) bool {
	info, err := old.Stat()
	return err == nil && statOf(info).Nlink <= 1 && !hasHiddenACL(old)
}

// CopyAccess gives a new file the owner, mode, ACL, extended attributes and flags of old, which it
// is about to replace. It fails unless the file has all of them afterwards. Like a write to old, it
// drops capabilities, and the setuid and setgid bits unless the user is root.
func CopyAccess(to, old *os.File) error {
	want, err := old.Stat()
	if err != nil {
		return err
	}
	mode := want.Mode()
	if os.Geteuid() != 0 {
		mode &^= fs.ModeSetuid
		if mode&0o010 != 0 {
			mode &^= fs.ModeSetgid
		}
	}

	// The mode comes last, so that it never applies to another group or to an inherited ACL. Some
	// file systems refuse even a change to what a file has already, so only the result counts.
	_ = to.Chown(int(statOf(want).Uid), int(statOf(want).Gid))
	got, err := to.Stat()
	if err != nil || statOf(got).Uid != statOf(want).Uid || statOf(got).Gid != statOf(want).Gid {
		return errAccessDiffers
	}
	if err := errors.Join(copyExtendedAttributes(to, old), copySystemAttributes(to, old)); err != nil {
		return err
	}

	// An ACL has set the mode already, and on NFS a chmod would rewrite the ACL.
	hasMode := func() bool {
		got, err := to.Stat()
		return err == nil && got.Mode() == mode
	}
	if !hasMode() && (to.Chmod(mode) != nil || !hasMode()) {
		return errAccessDiffers
	}
	return nil
}

// copyExtendedAttributes also removes those that only the new file has, such as an inherited ACL.
func copyExtendedAttributes(to, old *os.File) error {
	want, wantErr := readExtendedAttributes(old)
	got, gotErr := readExtendedAttributes(to)
	if err := errors.Join(wantErr, gotErr); err != nil {
		return err
	}

	for name := range got {
		if _, wanted := want[name]; !wanted {
			if err := unix.Fremovexattr(int(to.Fd()), name); err != nil {
				return err
			}
		}
	}
	for name, value := range want {
		if current, exists := got[name]; !exists || current != value {
			if err := unix.Fsetxattr(int(to.Fd()), name, []byte(value), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

func readExtendedAttributes(f *os.File) (map[string]string, error) {
	fd := int(f.Fd())
	names, err := readSized(func(b []byte) (int, error) { return unix.Flistxattr(fd, b) })
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}

	all := map[string]string{}
	for name := range strings.SplitSeq(names, "\x00") {
		if name == "" || vouchesForContent(name) {
			continue
		}
		if all[name], err = readSized(func(b []byte) (int, error) { return unix.Fgetxattr(fd, name, b) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// readSized calls read twice: without a buffer for the size, and then for the bytes.
func readSized(read func([]byte) (int, error)) (string, error) {
	size, err := read(nil)
	if err != nil || size == 0 {
		return "", err
	}

	b := make([]byte, size)
	if size, err = read(b); err != nil {
		return "", err
	}
	return string(b[:size]), nil
}

// vouchesForContent reports whether an extended attribute holds for one content only, so that the
// kernel drops or renews it when the file is written.
func vouchesForContent(name string) bool {
	switch name {
	case "security.capability", "security.ima", "security.evm", "com.apple.provenance":
		return true
	}
	return false
}

// groupByDevice groups files by their file system.
func groupByDevice(files []*os.File) (map[uint64][]*os.File, error) {
	groups := map[uint64][]*os.File{}
	for _, f := range files {
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		device := uint64(statOf(info).Dev)
		groups[device] = append(groups[device], f)
	}
	return groups, nil
}

// SyncAll writes many files to disk, with as few waits for the disk as the system allows.
func SyncAll(files []*os.File) error {
	groups, err := groupByDevice(files)
	for _, group := range groups {
		err = errors.Join(err, syncTogether(group))
	}
	return err
}
