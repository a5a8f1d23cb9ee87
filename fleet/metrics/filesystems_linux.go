package metrics

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
)

func listVolumes(context.Context) []volume { return readVolumes("") }

// mount is one line of mountinfo; see proc_pid_mountinfo(5).
type mount struct{ id, device, root, point, options, fsType, source, superOptions string }

func parseMounts(mountinfo string) (all []mount) {
	for line := range strings.Lines(mountinfo) {
		left, right, _ := strings.Cut(line, " - ")
		if l, r := strings.Split(left, " "), strings.Split(strings.TrimSuffix(right, "\n"), " "); len(l) >= 6 && len(r) >= 3 {
			all = append(all, mount{id: l[0], device: l[2], root: l[3], point: l[4], options: l[5], fsType: r[0], source: r[1], superOptions: r[2]})
		}
	}
	return all
}

// readVolumes returns one volume for each file system that can fill up or is broken. It reads /proc
// and /sys below root, which is empty except in tests.
func readVolumes(root string) []volume {
	all := parseMounts(readText(root + "/proc/self/mountinfo"))
	visible := map[string]mount{} // a later mount covers an earlier one
	for _, m := range all {
		visible[m.point] = m
	}

	// A file system can be mounted several times. Prefer its mount at "/", and then the mount that
	// shows the largest part of it, which has the shortest root.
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
	seenDevices := map[string]bool{}
	for _, m := range mounts {
		if seenDevices[m.device] || m.isImage() {
			continue
		}
		if broken := m.isBroken(root, all); broken || m.canFillUp() {
			seenDevices[m.device] = true
			point := unescape.Replace(m.point)
			probe := func() bool { return m.probeStopped(root, point, broken) }
			volumes = append(volumes, volume{mountPoint: point, id: m.id, broken: broken, probe: probe})
		}
	}
	return volumes
}

func hasOption(options, name string) bool { return strings.Contains(","+options+",", ","+name+",") }

func (m mount) isImage() bool {
	return slices.Contains([]string{"squashfs", "erofs", "cramfs", "iso9660", "udf"}, m.fsType)
}

func (m mount) isOnDisk() bool {
	return strings.HasPrefix(m.source, "/dev/") && m.source != "/dev/fuse"
}

// canFillUp reports whether the file system is real storage that can run out of space. It ignores
// the mount's own read-only option, because the node's service sees all mounts as read-only. The
// superblock's options show how the rest of the machine sees the file system.
func (m mount) canFillUp() bool {
	readOnly := hasOption(m.superOptions, "ro")
	switch m.fsType {
	case "zfs", "ubifs", "jffs2", "nfs", "nfs4", "cifs", "smb3", "ceph", "virtiofs", "9p", "fuse.glusterfs", "fuse.mergerfs", "fuse.sshfs":
		return !readOnly
	}

	if m.isOnDisk() {
		// A disk counts even if it is read-only, except for a read-only loop device.
		return !readOnly || !strings.HasPrefix(m.source, "/dev/loop")
	}
	return m.point == "/" && !readOnly // the root of a container
}
