package metrics

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
)

func mountPoints(context.Context) []volume { return realMounts("") }

// mount is a line of mountinfo; see proc_pid_mountinfo(5).
type mount struct{ id, device, root, point, options, kind, source, superOptions string }

func parseMounts(mountinfo string) (all []mount) {
	for line := range strings.Lines(mountinfo) {
		left, right, _ := strings.Cut(line, " - ")
		if l, r := strings.Split(left, " "), strings.Split(strings.TrimSuffix(right, "\n"), " "); len(l) >= 6 && len(r) >= 3 {
			all = append(all, mount{id: l[0], device: l[2], root: l[3], point: l[4], options: l[5], kind: r[0], source: r[1], superOptions: r[2]})
		}
	}
	return all
}

// realMounts gives one mount point for each file system that can fill up, by the
// /proc and /sys below root.
func realMounts(root string) []volume {
	all := parseMounts(readText(root + "/proc/self/mountinfo"))
	visible := map[string]mount{} // a later mount covers an earlier one
	for _, m := range all {
		visible[m.point] = m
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
	var volumes []volume
	seen := map[string]bool{}
	for _, m := range mounts {
		if seen[m.device] || m.isImage() {
			continue
		}
		if broken := m.broken(root, all); broken || m.canFill() {
			seen[m.device] = true
			point := unescape.Replace(m.point)
			probe := func() bool { return m.probe(root, point, broken) }
			volumes = append(volumes, volume{point: point, id: m.id, broken: broken, probe: probe})
		}
	}
	return volumes
}

func hasOption(options, name string) bool { return strings.Contains(","+options+",", ","+name+",") }

func (m mount) isImage() bool {
	return slices.Contains([]string{"squashfs", "erofs", "cramfs", "iso9660", "udf"}, m.kind)
}

func (m mount) onDisk() bool { return strings.HasPrefix(m.source, "/dev/") && m.source != "/dev/fuse" }

// canFill ignores whether the mount is read-only: to the node's service all are. The superblock's
// options show what the rest of the machine sees.
func (m mount) canFill() bool {
	readOnly := hasOption(m.superOptions, "ro")
	switch m.kind {
	case "zfs", "ubifs", "jffs2", "nfs", "nfs4", "cifs", "smb3", "ceph", "virtiofs", "9p", "fuse.glusterfs", "fuse.mergerfs", "fuse.sshfs":
		return !readOnly
	}
	if m.onDisk() {
		return !readOnly || !strings.HasPrefix(m.source, "/dev/loop")
	}
	return m.point == "/" && !readOnly // a container's
}
