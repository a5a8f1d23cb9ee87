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

// checkMounts adds an omission for each disk of an earlier backup that is not mounted, and remembers the
// disks that have files now. A disk stays remembered while it is missing.
func (s *saver) checkMounts(ctx context.Context, sources []source) {
	for _, point := range s.mounts {
		for _, path := range s.pathsOnDisk(string(point), sources) {
			_, _ = os.Stat(path + "/.") // wakes an automounter
		}
	}
	mounted := mountedDisks()

	for _, point := range s.mounts {
		if !slices.Contains(mounted, string(point)) && len(s.pathsOnDisk(string(point), sources)) > 0 {
			s.addOmission(fmt.Errorf("%s is no longer mounted (if that is meant to be, take a backup with --forget-mounts)", point))
		}
	}

	hasFiles := func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && s.yieldsFile(ctx, path, info)
	}
	for _, point := range mounted {
		known := slices.ContainsFunc(s.mounts, func(other []byte) bool { return string(other) == point })
		if !known && slices.ContainsFunc(s.pathsOnDisk(point, sources), hasFiles) {
			s.mounts = append(slices.Clip(s.mounts), []byte(point))
		}
	}
}

// pathsOnDisk returns the paths at which the backup reaches what is mounted at a point.
func (s *saver) pathsOnDisk(point string, sources []source) (paths []string) {
	for _, from := range sources {
		relative, isBelow := relativeInside(from.target, point)
		if restic.Contains(point, from.target) {
			paths = append(paths, from.path)
		} else if isBelow && !isTransientMount(point, from) {
			paths = append(paths, filepath.Join(from.path, relative))
		}
	}
	return slices.DeleteFunc(paths, s.isExcluded)
}

// isTransientMount recognises the mounts of logins, containers and snapshots, unless the plan's path lies
// among them.
func isTransientMount(point string, from source) bool {
	folders := []string{
		"/run", "/dev", "/snap", ".zfs", ".mount_*",
		"kubelet/pods", "docker/containers", "docker/zfs", "overlay2/*/merged", "rootfs/overlayfs", "containers/storage/overlay*",
	}
	return restic.Excluded(point, folders) && !restic.Excluded(filepath.Dir(from.target), folders)
}

// mountedDisks returns the mount points of the file systems that can hold data of their own. Only Linux
// tells them. It asks for this thread, which alone has the host's view under the service.
func mountedDisks() (points []string) {
	withoutData := []string{"autofs", "squashfs", "nsfs", "proc", "sysfs", "cgroup", "cgroup2", "fuse.portal", "fuse.gvfsd-fuse", "fuse.lxcfs"}
	unescaper := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`) // see fstab(5)

	table, _ := os.ReadFile("/proc/thread-self/mounts") // without it, every known disk counts as missing
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		if len(fields) > 2 && fields[1] != "/" && !slices.Contains(withoutData, fields[2]) {
			points = append(points, unescaper.Replace(fields[1]))
		}
	}
	return points
}
