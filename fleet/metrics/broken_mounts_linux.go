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
// nothing, but the error shows whether the file system still works.
const absentAttribute = "user.warren.absent"

// isBroken reports whether errors have stopped the file system or made it read-only, as far as
// /proc and /sys below root show. allMounts are the mounts that this process sees.
func (m mount) isBroken(root string, allMounts []mount) bool {
	switch {
	case !m.isOnDisk() && m.fsType != "ubifs":
		return false
	case m.isMarkedStopped():
		return true
	// The superblock says that the file system is writable, but some kernels stop an ext4 without
	// saying so there.
	case !hasOption(m.superOptions, "ro"):
		return m.mayStopSilently(root) && m.hadFatalErrorSinceBoot(root)
	// The superblock is read-only, and ext4 has recorded errors.
	case m.ext4Number(root, "errors_count") > 0:
		return true
	}

	// The superblock is read-only. When a person does that, the mount becomes read-only too,
	// whereas an error changes only the superblock. The node's service has its own read-only copies
	// of the mounts, so look at the mounts of init instead.
	isSameDevice := func(other mount) bool { return other.device == m.device }
	if initMounts := parseMounts(readText(root + "/proc/1/mountinfo")); slices.ContainsFunc(initMounts, isSameDevice) {
		allMounts = initMounts
	}
	mountedWith := func(option string) bool {
		return slices.ContainsFunc(allMounts, func(other mount) bool { return isSameDevice(other) && hasOption(other.options, option) })
	}
	// btrfs often has a read-only subvolume or snapshot mounted beside the writable ones.
	if m.fsType == "btrfs" {
		return mountedWith("rw")
	}
	return !mountedWith("ro")
}

// isMarkedStopped reports whether the superblock has one of the options that mark a stopped ext4
// since Linux 6.15.
func (m mount) isMarkedStopped() bool {
	return hasOption(m.superOptions, "emergency_ro") || hasOption(m.superOptions, "shutdown")
}

// mayStopSilently reports whether errors could stop the file system without a trace in mountinfo.
// ext4 behaves like that from Linux 6.12 until 6.15, and the change was backported to older kernels
// such as Debian's 6.1.
func (m mount) mayStopSilently(root string) bool {
	isOtherType := m.fsType != "ext4" && m.fsType != "ext3"
	if isOtherType || hasOption(m.superOptions, "ro") || m.isMarkedStopped() {
		return false
	}
	var major, minor int
	_, _ = fmt.Sscanf(readText(root+"/proc/sys/kernel/osrelease"), "%d.%d", &major, &minor) // an unknown version counts as old
	return major < 6 || major == 6 && minor < 15
}

// hadFatalErrorSinceBoot reports whether an ext4 that is set to stop on errors has had an error
// since the boot. The result stays true if the file system is mounted again without a repair.
func (m mount) hadFatalErrorSinceBoot(root string) bool {
	lastErrorTime := m.ext4Number(root, "last_error_time")
	if lastErrorTime == 0 {
		return false
	}

	_, rest, _ := strings.Cut(readText(root+"/proc/stat"), "\nbtime ")
	bootTime, known := firstNumber(rest)
	options := readText(root + "/proc/fs/ext4/" + m.blockName(root) + "/options")
	return known && lastErrorTime >= bootTime && strings.Contains(options, "errors=remount-ro")
}

// probeStopped asks the file system that is mounted at point whether it has stopped. Without a
// clear answer it returns fallback.
func (m mount) probeStopped(root, point string, fallback bool) bool {
	if !slices.Contains([]string{"ext3", "ext4", "xfs"}, m.fsType) {
		return fallback
	}

	// onHost is the mount point as init sees it. The node's service sees its own mounts as
	// read-only, and its private /tmp hides the mounts below /tmp.
	onHost := root + "/proc/1/root" + point

	// A file system that has shut down fails even this read, although ext4 then still reports its
	// free space.
	_, err := unix.Getxattr(point, absentAttribute, nil)
	if errors.Is(err, unix.ENOENT) {
		_, err = unix.Getxattr(onHost, absentAttribute, nil)
	}
	if errors.Is(err, unix.EIO) {
		return true
	}

	// Removing the attribute starts a transaction, which may wake the disk. So try it only on a
	// file system that has had errors.
	hasJournal := m.ext4Number(root, "journal_task") > 0
	if !hasJournal || m.ext4Number(root, "errors_count") == 0 || !m.mayStopSilently(root) {
		return fallback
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
	return fallback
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

// ext4Number returns the number in the named file of the file system's folder in /sys/fs/ext4, or 0
// if there is none.
func (m mount) ext4Number(root, name string) float64 {
	n, _ := firstNumber(readText(root + "/sys/fs/ext4/" + m.blockName(root) + "/" + name))
	return n
}

// blockName returns the kernel's name for the mount's block device, such as "dm-0".
func (m mount) blockName(root string) string {
	target, _ := os.Readlink(root + "/sys/dev/block/" + m.device)
	return filepath.Base(cmp.Or(target, m.source))
}
