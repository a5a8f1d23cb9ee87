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

// noFollow holds the open flags that refuse a symbolic link. They also keep the open from blocking
// if a pipe has taken the file's place.
const noFollow = unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_NOCTTY

func renameOpenFile(f *os.File, to string) error { return os.Rename(f.Name(), to) }

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// canRenameOver reports whether a new file can take old's place without loss: old has no other hard
// links, and no ACL that CopyAccess cannot see.
func canRenameOver(old *os.File) bool {
	info, err := old.Stat()
	return err == nil && statOf(info).Nlink <= 1 && !hasHiddenACL(old)
}

// CopyAccess gives the new file dst the owner, mode, ACL, extended attributes and flags of old,
// which dst is about to replace. It fails unless dst has all of them afterwards. As a write to old
// would, it drops capabilities, and also the setuid and setgid bits unless the user is root.
func CopyAccess(dst, old *os.File) error {
	want, err := old.Stat()
	if err != nil {
		return err
	}
	// Drop the bits that a write would drop. A write clears setgid only if the group may execute
	// the file.
	mode := want.Mode()
	if os.Geteuid() != 0 {
		mode &^= fs.ModeSetuid
		if mode&0o010 != 0 {
			mode &^= fs.ModeSetgid
		}
	}

	// The mode is set last, so that it never applies to another group or to an inherited ACL. Some
	// file systems refuse a chown even if it changes nothing, so its error is ignored and the
	// result is checked.
	_ = dst.Chown(int(statOf(want).Uid), int(statOf(want).Gid))
	got, err := dst.Stat()
	if err != nil || statOf(got).Uid != statOf(want).Uid || statOf(got).Gid != statOf(want).Gid {
		return errAccessDiffers
	}
	if err := errors.Join(copyExtendedAttributes(dst, old), copySystemAttributes(dst, old)); err != nil {
		return err
	}

	// Call chmod only if necessary. Copying an ACL has set the mode already, and on NFS a chmod
	// would rewrite the ACL.
	hasMode := func() bool {
		got, err := dst.Stat()
		return err == nil && got.Mode() == mode
	}
	if !hasMode() && (dst.Chmod(mode) != nil || !hasMode()) {
		return errAccessDiffers
	}
	return nil
}

// copyExtendedAttributes gives dst the extended attributes of old. It also removes those that only
// dst has, such as an inherited ACL.
func copyExtendedAttributes(dst, old *os.File) error {
	want, wantErr := readExtendedAttributes(old)
	got, gotErr := readExtendedAttributes(dst)
	if err := errors.Join(wantErr, gotErr); err != nil {
		return err
	}

	for name := range got {
		if _, wanted := want[name]; !wanted {
			if err := unix.Fremovexattr(int(dst.Fd()), name); err != nil {
				return err
			}
		}
	}
	for name, value := range want {
		if current, exists := got[name]; !exists || current != value {
			if err := unix.Fsetxattr(int(dst.Fd()), name, []byte(value), 0); err != nil {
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
		if name == "" || isTiedToContent(name) {
			continue
		}
		if all[name], err = readSized(func(b []byte) (int, error) { return unix.Fgetxattr(fd, name, b) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// readSized calls read twice: first without a buffer to learn the size, and then to get the bytes.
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

// isTiedToContent reports whether an extended attribute is valid only for a file's current content,
// so that the kernel drops or renews it when the file is written.
func isTiedToContent(name string) bool {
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
