package agent

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/feature/snapshots/restic"
)

// checkMounts adds an omission for each disk that an earlier backup has saved files from and that
// is not mounted. It also adds to s.mounts the mounted disks that have files to save. A missing
// disk stays in s.mounts.
func (s *saver) checkMounts(ctx context.Context, sources []source) {
	// Touch the known disks first, so that those which are mounted on demand appear in the mount
	// table.
	for _, point := range s.mounts {
		for _, path := range s.pathsOnMount(string(point), sources) {
			_, _ = os.Stat(path + "/.") // triggers an automounter
		}
	}
	mounted := mountedDisks()

	for _, point := range s.mounts {
		if !slices.Contains(mounted, string(point)) && len(s.pathsOnMount(string(point), sources)) > 0 {
			s.addOmission(fmt.Errorf("%s is no longer mounted (if that is meant to be, take a backup with --forget-mounts)", point))
		}
	}

	// Remember each newly mounted disk that has files to save.
	hasFiles := func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && s.hasFileToSave(ctx, path, info)
	}
	for _, point := range mounted {
		known := slices.ContainsFunc(s.mounts, func(other []byte) bool { return string(other) == point })
		if !known && slices.ContainsFunc(s.pathsOnMount(point, sources), hasFiles) {
			s.mounts = append(slices.Clip(s.mounts), []byte(point))
		}
	}
}

// pathsOnMount returns the paths through which the backup reaches the file system at mountPoint. It
// omits excluded paths.
func (s *saver) pathsOnMount(mountPoint string, sources []source) (paths []string) {
	for _, src := range sources {
		relative, isBelow := relativeInside(src.target, mountPoint)
		// Either the source lies on that file system, or the file system is mounted somewhere below
		// the source.
		if restic.Contains(mountPoint, src.target) {
			paths = append(paths, src.path)
		} else if isBelow && !isTransientMount(mountPoint, src) {
			paths = append(paths, filepath.Join(src.path, relative))
		}
	}
	return slices.DeleteFunc(paths, s.isExcluded)
}

// isTransientMount reports whether mountPoint is in a folder where logins, containers or file
// system snapshots mount things briefly. It returns false if the source itself lies in such a
// folder.
func isTransientMount(mountPoint string, src source) bool {
	patterns := []string{
		"/run", "/dev", "/snap", ".zfs", ".mount_*",
		"kubelet/pods", "docker/containers", "docker/zfs", "overlay2/*/merged", "rootfs/overlayfs", "containers/storage/overlay*",
	}
	return restic.IsExcluded(mountPoint, patterns) && !restic.IsExcluded(filepath.Dir(src.target), patterns)
}

// mountedDisks returns the mount points of the file systems that can hold data of their own. It
// finds none except on Linux. It reads the mount table of the calling thread, since under
// WithHostFiles only that thread sees the host's mounts.
func mountedDisks() (points []string) {
	ignoredTypes := []string{"autofs", "squashfs", "nsfs", "proc", "sysfs", "cgroup", "cgroup2", "fuse.portal", "fuse.gvfsd-fuse", "fuse.lxcfs"}
	unescaper := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`) // see fstab(5)

	table, _ := os.ReadFile("/proc/thread-self/mounts") // if this fails, every known disk counts as missing
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		if len(fields) > 2 && fields[1] != "/" && !slices.Contains(ignoredTypes, fields[2]) {
			points = append(points, unescaper.Replace(fields[1]))
		}
	}
	return points
}
