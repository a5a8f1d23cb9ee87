//go:build linux || darwin

package platform

import (
	"golang.org/x/sys/unix"
)

// Space returns how many more bytes and files a user may write on the file system of d.
func Space(d Dir) (free, files uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(string(d), &st); err != nil {
		return 0, 0, explainOSError(err, "look at the file system of", string(d))
	}

	files = st.Ffree
	if st.Files == 0 { // the file system creates inodes on demand
		files = ^uint64(0)
	}
	return st.Bavail * uint64(st.Bsize), files, nil
}

// isReadOnly reports whether the file system of d is mounted read-only, or cannot be queried.
func isReadOnly(d Dir) bool {
	const flag = 1 // ST_RDONLY of Linux, MNT_RDONLY of macOS
	var st unix.Statfs_t
	return unix.Statfs(string(d), &st) != nil || st.Flags&flag != 0
}

// Kernel returns the kernel's release.
func Kernel() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}
