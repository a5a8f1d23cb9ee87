package metrics

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
)

func mountPoints(context.Context) []string { return realMounts(readText("/proc/self/mountinfo")) }

// mount is a line of mountinfo; see proc_pid_mountinfo(5).
type mount struct{ device, root, point, kind, source, superOptions string }

// realMounts gives one mount point for each file system that can fill up.
func realMounts(mountinfo string) []string {
	visible := map[string]mount{} // a later mount covers an earlier one
	for line := range strings.Lines(mountinfo) {
		left, right, _ := strings.Cut(line, " - ")
		if l, r := strings.Split(left, " "), strings.Split(strings.TrimSuffix(right, "\n"), " "); len(l) >= 5 && len(r) >= 3 {
			visible[l[4]] = mount{device: l[2], root: l[3], point: l[4], kind: r[0], source: r[1], superOptions: r[2]}
		}
	}
	// A file system goes by "/", else by where most of it is mounted.
	rank := func(m mount) int {
		if m.point == "/" {
			return 0
		}
		return len(m.root)
	}
	mounts := slices.SortedFunc(maps.Values(visible), func(a, b mount) int {
		return cmp.Or(rank(a)-rank(b), len(a.point)-len(b.point), strings.Compare(a.point, b.point))
	})
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	var points []string
	seen := map[string]bool{}
	for _, m := range mounts {
		if m.canFill() && !seen[m.device] {
			seen[m.device] = true
			points = append(points, unescape.Replace(m.point))
		}
	}
	return points
}

// canFill ignores whether the mount is read-only: to the node's service all are.
// The superblock's options are those that the rest of the machine sees.
func (m mount) canFill() bool {
	readOnly := strings.HasPrefix(m.superOptions+",", "ro,")
	switch m.kind {
	case "squashfs", "erofs", "cramfs", "iso9660", "udf":
		return false
	case "zfs", "ubifs", "jffs2", "nfs", "nfs4", "cifs", "smb3", "ceph", "virtiofs", "9p", "fuse.glusterfs", "fuse.mergerfs":
		return !readOnly
	}
	if strings.HasPrefix(m.source, "/dev/") && m.source != "/dev/fuse" {
		// A disk that errors have made read-only stays in view.
		return !readOnly || !strings.HasPrefix(m.source, "/dev/loop")
	}
	return m.point == "/" && !readOnly // a container's
}
