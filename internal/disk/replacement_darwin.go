package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// MakePrivate keeps other users out of a new file of mode 0600. It removes the ACL that the file
// has inherited, if the file system allows that.
func MakePrivate(f *os.File) {
	// From sys/kauth.h and sys/fcntl.h: KAUTH_UID_NONE, and _FILESEC_REMOVE_ACL.
	const (
		sameID    = 1<<32 - 101
		removeACL = 1
	)
	_, _, _ = syscall.Syscall6(syscall.SYS_FCHMOD_EXTENDED, f.Fd(), sameID, sameID, 0o600, removeACL, 0)
}

// hasHiddenACL returns false, because readACL also sees the ACLs of files on network shares.
func hasHiddenACL(*os.File) bool { return false }

// copySystemAttributes copies the flags of chflags(1). It does not copy ACLs, but fails if they
// differ, so that a file with an ACL is overwritten in place.
func copySystemAttributes(dst, old *os.File) error {
	wantACL, wantErr := readACL(old)
	gotACL, gotErr := readACL(dst)
	if errors.Join(wantErr, gotErr) != nil || !bytes.Equal(wantACL, gotACL) {
		return errAccessDiffers
	}

	info, err := old.Stat()
	if err != nil {
		return err
	}
	if flags := statOf(info).Flags & (unix.UF_NODUMP | unix.UF_HIDDEN); flags != 0 {
		return unix.Fchflags(int(dst.Fd()), int(flags))
	}
	return nil
}

// readACL returns the reply of fgetattrlist(2) about f's ACL, which begins with its own length.
func readACL(f *os.File) ([]byte, error) {
	request := unix.Attrlist{Bitmapcount: unix.ATTR_BIT_MAP_COUNT, Commonattr: unix.ATTR_CMN_EXTENDED_SECURITY}
	reply := make([]byte, 4096) // an ACL has at most 128 entries of 24 bytes
	_, _, errno := syscall.Syscall6(syscall.SYS_FGETATTRLIST, f.Fd(), uintptr(unsafe.Pointer(&request)), uintptr(unsafe.Pointer(&reply[0])), uintptr(len(reply)), 0, 0)
	if errno != 0 {
		return nil, errno
	}
	return reply[:min(int(binary.NativeEndian.Uint32(reply)), len(reply))], nil
}

// reserveSpace does nothing, because APFS writes to new blocks in any case.
func reserveSpace(*os.File, int64) error { return nil }

// syncTogether syncs files that lie on one file system. fsync(2) only hands each file to the drive.
// A single File.Sync at the end then empties the drive's cache.
func syncTogether(files []*os.File) error {
	for _, f := range files[1:] {
		if err := unix.Fsync(int(f.Fd())); err != nil {
			return err
		}
	}
	return syncEach(files[:1])
}
