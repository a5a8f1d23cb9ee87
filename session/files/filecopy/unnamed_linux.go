package filecopy

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// createWhole writes a file without a name and then links it into dir. That takes
// six system calls instead of a partial file's eleven, and changes the folder once.
// If it fails, for example because the name exists, it leaves nothing behind.
func createWhole(dir *os.File, name string, data []byte, attrs attributes) bool {
	at := int(dir.Fd())
	fd, err := unix.Openat(at, ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return false
	}
	defer unix.Close(fd)

	if n, err := unix.Write(fd, data); err != nil || n < len(data) {
		return false
	}

	times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(attrs.modified.UnixNano())}
	if unix.UtimesNanoAt(fd, "", times, unix.AT_EMPTY_PATH) != nil || unix.Fchmod(fd, uint32(attrs.mode.Perm())) != nil {
		return false
	}

	// Older kernels allow the first form only to root.
	return unix.Linkat(fd, "", at, name, unix.AT_EMPTY_PATH) == nil ||
		unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), at, name, unix.AT_SYMLINK_FOLLOW) == nil
}
