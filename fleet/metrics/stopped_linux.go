package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// absentAttribute is an extended attribute that no file has. Reading or removing it changes
// nothing, and the error reports whether the file system still works.
const absentAttribute = "user.warren.absent"

// broken reports whether /proc and /sys below root show that errors have stopped the file system.
func (m mount) broken(root string, all []mount) bool {
	switch {
	case !m.onDisk() && m.kind != "ubifs":
		return false
	case m.markedStopped():
		return true
	case !hasOption(m.superOptions, "ro"):
		return m.mayStopSilently(root) && m.hadFatalErrorSinceBoot(root)
	case m.ext4Number(root, "errors_count") > 0:
		return true
	}

	// People make a mount read-only along with its superblock, errors the superblock
	// alone. The service has its own copies of the mounts, so those of init count.
	same := func(other mount) bool { return other.device == m.device }
	if ofInit := parseMounts(readText(root + "/proc/1/mountinfo")); slices.ContainsFunc(ofInit, same) {
		all = ofInit
	}
	mountedWith := func(option string) bool {
		return slices.ContainsFunc(all, func(other mount) bool { return same(other) && hasOption(other.options, option) })
	}
	if m.kind == "btrfs" { // it often has a read-only subvolume or snapshot mounted beside the others
		return mountedWith("rw")
	}
	return !mountedWith("ro")
}

// markedStopped looks for the options that a stopped ext4 has since Linux 6.15.
func (m mount) markedStopped() bool {
	return hasOption(m.superOptions, "emergency_ro") || hasOption(m.superOptions, "shutdown")
}

// mayStopSilently reports whether errors may leave no trace in mountinfo. That began for ext4 in
// Linux 6.12, and was backported to older kernels such as Debian's 6.1.
func (m mount) mayStopSilently(root string) bool {
	isOtherKind := m.kind != "ext4" && m.kind != "ext3"
	if isOtherKind || hasOption(m.superOptions, "ro") || m.markedStopped() {
		return false
	}
	var major, minor int
	_, _ = fmt.Sscanf(readText(root+"/proc/sys/kernel/osrelease"), "%d.%d", &major, &minor) // an unknown version counts as old
	return major < 6 || major == 6 && minor < 15
}

// hadFatalErrorSinceBoot reports whether an ext4 that is set to stop on errors has had one. That
// stays true when it is mounted again without a repair.
func (m mount) hadFatalErrorSinceBoot(root string) bool {
	last := m.ext4Number(root, "last_error_time")
	if last == 0 {
		return false
	}

	_, rest, _ := strings.Cut(readText(root+"/proc/stat"), "\nbtime ")
	boot, known := firstNumber(rest)
	options := readText(root + "/proc/fs/ext4/" + m.blockName(root) + "/options")
	return known && last >= boot && strings.Contains(options, "errors=remount-ro")
}

// probe asks the file system at point whether it has stopped. Without a clear answer it returns
// presumed.
func (m mount) probe(root, point string, presumed bool) bool {
	if !slices.Contains([]string{"ext3", "ext4", "xfs"}, m.kind) {
		return presumed
	}
	// The service's own mounts are read-only, and its private folders hide those below /tmp.
	onHost := root + "/proc/1/root" + point

	// After a shutdown they fail even this read, while ext4 still tells its free space.
	_, err := unix.Getxattr(point, absentAttribute, nil)
	if errors.Is(err, unix.ENOENT) {
		_, err = unix.Getxattr(onHost, absentAttribute, nil)
	}
	if errors.Is(err, unix.EIO) {
		return true
	}

	// A transaction may wake the disk, so only a file system that has had errors is asked for one.
	hasJournal := m.ext4Number(root, "journal_task") > 0
	if !hasJournal || m.ext4Number(root, "errors_count") == 0 || !m.mayStopSilently(root) {
		return presumed
	}
	for _, path := range []string{point, onHost} {
		if !m.isMountedWritableAt(path) {
			continue
		}
		switch err := unix.Removexattr(path, absentAttribute); {
		case errors.Is(err, unix.EROFS): // the journal is aborted, which errors=continue does not prevent
			return true
		case errors.Is(err, unix.ENODATA):
			return false
		}
	}
	return presumed
}

func (m mount) isMountedWritableAt(path string) bool {
	var file unix.Stat_t
	var system unix.Statfs_t
	if unix.Stat(path, &file) != nil || unix.Statfs(path, &system) != nil {
		return false
	}
	device := fmt.Sprintf("%d:%d", unix.Major(file.Dev), unix.Minor(file.Dev))
	return device == m.device && system.Flags&unix.ST_RDONLY == 0
}

// ext4Number reads one of ext4's files in /sys. It returns 0 if there is no such number.
func (m mount) ext4Number(root, name string) float64 {
	n, _ := firstNumber(readText(root + "/sys/fs/ext4/" + m.blockName(root) + "/" + name))
	return n
}

// blockName is the kernel's name of the device, such as "dm-0".
func (m mount) blockName(root string) string {
	target, _ := os.Readlink(root + "/sys/dev/block/" + m.device)
	return filepath.Base(cmp.Or(target, m.source))
}
