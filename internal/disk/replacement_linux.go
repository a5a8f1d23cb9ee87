package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// minFilesForSyncfs is the number of files from which one syncfs(2) pays off. That call also waits
// for the writes of other programs.
const minFilesForSyncfs = 16

// chattrFlags are the flags of chattr(1) that a user sets on a writable file: s, u, c, S, d, A, m,
// j, t and C.
const chattrFlags = 0x1 | 0x2 | 0x4 | 0x8 | 0x40 | 0x80 | 0x400 | 0x4000 | 0x8000 | 0x800000

// MakePrivate keeps other users out of a new file of mode 0600, whatever ACL it has inherited. On
// Linux it does nothing, because the mode already has that effect.
func MakePrivate(*os.File) {}

// fileSystemOf returns the magic number of f's file system, or 0.
func fileSystemOf(f *os.File) uint32 {
	var s unix.Statfs_t
	_ = unix.Fstatfs(int(f.Fd()), &s)
	return uint32(s.Type)
}

// hasHiddenACL reports whether f is on a Windows share, whose ACLs do not appear among the extended
// attributes.
func hasHiddenACL(f *os.File) bool {
	kind := fileSystemOf(f)
	return kind == unix.CIFS_SUPER_MAGIC || kind == unix.SMB2_SUPER_MAGIC
}

// copySystemAttributes copies the flags of chattr(1).
func copySystemAttributes(dst, old *os.File) error {
	flagsOf := func(f *os.File) uint32 {
		flags, _ := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS) // a file system without flags has none
		return flags
	}

	want := flagsOf(old) & chattrFlags
	got := flagsOf(dst)
	if got&chattrFlags == want {
		return nil
	}

	err := unix.IoctlSetPointerInt(int(dst.Fd()), unix.FS_IOC_SETFLAGS, int(got&^chattrFlags|want))
	if err != nil || flagsOf(dst)&chattrFlags != want {
		return errAccessDiffers
	}
	return nil
}

// reserveSpace allocates the first size bytes of f, so that overwriting its holes cannot fail
// halfway.
func reserveSpace(f *os.File, size int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}

	// statOf's Blocks counts the space that f already takes, in units of 512 bytes.
	if free, _ := Space(f.Name()); size-statOf(info).Blocks*512 > free {
		return unix.ENOSPC
	}
	if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size); Full(err) {
		return err
	}
	return nil // not every file system can allocate
}

// syncTogether syncs files that lie on one file system. It uses syncfs(2) only on the file systems
// listed below. On others, such as FUSE, that call may not reach the disk.
func syncTogether(files []*os.File) error {
	if len(files) < minFilesForSyncfs {
		return syncEach(files)
	}

	switch fileSystemOf(files[0]) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		// An error may concern another program's file, so fall back to syncEach.
		if unix.Syncfs(int(files[0].Fd())) == nil {
			return nil
		}
	}
	return syncEach(files)
}
