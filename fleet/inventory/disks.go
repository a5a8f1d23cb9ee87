package inventory

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

func (m machine) disks(context.Context, request) (reading, error) {
	disks, err := m.blockDevices()
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

func disksReading(disks []*fleetv1.Disk) reading {
	present := factsOf("disk")
	for _, d := range disks {
		present.values[diskID(d)] = fmt.Sprintf("%.0f GB", float64(d.GetSizeBytes())/1e9)
	}
	return found(&fleetv1.Inventory{Disks: disks}, present)
}

// diskID prefers the serial number: names can change places at boot.
func diskID(d *fleetv1.Disk) string { return words(d.GetModel(), cmp.Or(d.GetSerial(), d.GetName())) }

// blockDevices reads only what the kernel remembers, and so wakes no disk.
func (m machine) blockDevices() (disks []*fleetv1.Disk, err error) {
	names, err := m.names("/sys/block")
	for _, name := range names {
		dir := "/sys/block/" + name + "/"
		isNoDisk := strings.HasPrefix(name, "sr") || strings.HasPrefix(name, "fd") || strings.Contains(name, "boot")
		if !m.has(dir+"device") || m.text(dir+"hidden") == "1" || isNoDisk {
			continue
		}
		sectors := number(m.text(dir + "size"))
		if sectors == 0 {
			continue
		}
		page, _ := os.ReadFile(m.path(dir + "device/vpd_pg80")) // four bytes, then the serial number
		disks = append(disks, &fleetv1.Disk{
			Name: name, Model: tidyText(cmp.Or(m.text(dir+"device/model"), m.text(dir+"device/name"))),
			Serial:    tidyText(cmp.Or(m.text(dir+"device/serial"), m.text(dir+"serial"), string(page[min(4, len(page)):]))),
			SizeBytes: uint64(sectors) * 512, Rotational: m.text(dir+"queue/rotational") == "1",
		})
	}
	return disks, err
}

func (m machine) filesystems(_ context.Context, req request) (reading, error) {
	mounts, err := m.mounts()
	if err != nil {
		return reading{}, err
	}
	inv := &fleetv1.Inventory{DiskEncrypted: m.rootEncrypted(mounts)}
	seen := map[string]bool{}
	for _, mt := range mounts {
		if info, err := os.Stat(m.path(mt.point)); seen[mt.number] || err != nil || !info.IsDir() {
			continue // bound from elsewhere
		}
		seen[mt.number] = true
		size, free := space(m.path(mt.point))
		if size == 0 {
			continue
		}
		inv.Filesystems = append(inv.Filesystems, steady(&fleetv1.Filesystem{Mount: mt.point, Device: mt.device, Type: mt.kind, SizeBytes: size, FreeBytes: free}, req))
	}
	return found(inv), nil
}

// steady keeps the last sizes of a file system while they are right to within 2 %.
func steady(f *fleetv1.Filesystem, req request) *fleetv1.Filesystem {
	near := func(a, b uint64) bool { return max(a, b)-min(a, b) < f.SizeBytes/50 }
	for _, last := range req.last.Part.GetFilesystems() {
		if last.GetMount() == f.Mount && near(last.GetSizeBytes(), f.SizeBytes) && near(last.GetFreeBytes(), f.FreeBytes) {
			f.SizeBytes = last.GetSizeBytes()
			f.FreeBytes = last.GetFreeBytes()
		}
	}
	return f
}

type mount struct{ number, point, kind, device string }

// mounts are the root file system and those on local disks, by mount point
// (proc_pid_mountinfo(5)).
func (m machine) mounts() (mounts []mount, err error) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	err = m.parseFile("/proc/self/mountinfo", lines(func(line []byte) {
		before, after, _ := strings.Cut(string(line), " - ")
		where := strings.Split(before, " ")
		what := strings.Split(after, " ")
		if len(where) < 5 || len(what) < 2 {
			return
		}
		mt := mount{where[2], unescape.Replace(where[4]), what[0], unescape.Replace(what[1])}
		image := slices.Contains([]string{"squashfs", "erofs", "iso9660", "udf"}, mt.kind)
		isOnDisk := strings.HasPrefix(mt.device, "/dev/") && mt.device != "/dev/fuse" && !image
		if mt.point == "/" || mt.kind == "zfs" || isOnDisk {
			mounts = append(slices.DeleteFunc(mounts, func(below mount) bool { return below.point == mt.point }), mt)
		}
	}))
	slices.SortFunc(mounts, func(a, b mount) int { return cmp.Compare(a.point, b.point) })
	return mounts, err
}

// rootEncrypted is nil where the root file system has no block device.
func (m machine) rootEncrypted(mounts []mount) *bool {
	if len(mounts) == 0 || mounts[0].point != "/" {
		return nil
	}
	dir := "/sys/dev/block/" + mounts[0].number
	if !m.has(dir) { // btrfs has numbers of its own
		device, err := filepath.EvalSymlinks(m.path(mounts[0].device))
		if dir = "/sys/class/block/" + filepath.Base(device); err != nil || !m.has(dir) {
			return nil
		}
	}
	return new(m.encrypted(dir))
}

// encrypted reports whether a block device is dm-crypt's, or lies only on such.
func (m machine) encrypted(dir string) bool {
	if uuid := m.text(dir + "/dm/uuid"); strings.HasPrefix(uuid, "CRYPT-LUKS") || strings.HasPrefix(uuid, "CRYPT-PLAIN") {
		return true
	}
	below, _ := m.names(dir + "/slaves")
	return len(below) > 0 && !slices.ContainsFunc(below, func(name string) bool { return !m.encrypted(dir + "/slaves/" + name) })
}
