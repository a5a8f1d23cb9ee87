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

func (m machine) readDisks(context.Context, readRequest) (reading, error) {
	disks, err := m.blockDevices()
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

// disksReading returns a reading with the disks, and with each disk's size as a fact.
func disksReading(disks []*fleetv1.Disk) reading {
	present := newFactSet("disk")
	for _, d := range disks {
		present.values[diskID(d)] = fmt.Sprintf("%.0f GB", float64(d.GetSizeBytes())/1e9)
	}
	return newReading(&fleetv1.Inventory{Disks: disks}, present)
}

// diskID identifies a disk by its model and serial number. The device name is only a fallback,
// because names can change at boot.
func diskID(d *fleetv1.Disk) string {
	return joinWords(d.GetModel(), cmp.Or(d.GetSerial(), d.GetName()))
}

// blockDevices lists the physical disks. It reads only values that the kernel has cached, so it
// wakes no sleeping disk.
func (m machine) blockDevices() (disks []*fleetv1.Disk, err error) {
	names, err := m.listFolder("/sys/block")
	for _, name := range names {
		dir := "/sys/block/" + name + "/"
		// Optical drives, floppy drives and eMMC boot areas are not disks.
		isOtherDevice := strings.HasPrefix(name, "sr") || strings.HasPrefix(name, "fd") || strings.Contains(name, "boot")
		if !m.hasFile(dir+"device") || m.readText(dir+"hidden") == "1" || isOtherDevice {
			continue
		}
		sectors := parseNumber(m.readText(dir + "size"))
		if sectors == 0 {
			continue
		}

		// This page has a header of four bytes, and then the serial number.
		serialPage, _ := os.ReadFile(m.fullPath(dir + "device/vpd_pg80"))
		disks = append(disks, &fleetv1.Disk{
			Name: name, Model: sanitiseText(cmp.Or(m.readText(dir+"device/model"), m.readText(dir+"device/name"))),
			Serial:    sanitiseText(cmp.Or(m.readText(dir+"device/serial"), m.readText(dir+"serial"), string(serialPage[min(4, len(serialPage)):]))),
			SizeBytes: uint64(sectors) * 512, Rotational: m.readText(dir+"queue/rotational") == "1",
		})
	}
	return disks, err
}

// readFilesystems lists the mounted file systems with their sizes, and finds out whether the root
// is encrypted.
func (m machine) readFilesystems(_ context.Context, req readRequest) (reading, error) {
	mounts, err := m.localMounts()
	if err != nil {
		return reading{}, err
	}

	inv := &fleetv1.Inventory{DiskEncrypted: m.rootEncrypted(mounts)}
	seen := map[string]bool{}
	for _, mt := range mounts {
		if info, err := os.Stat(m.fullPath(mt.point)); seen[mt.deviceNumber] || err != nil || !info.IsDir() {
			continue // a bind mount
		}
		seen[mt.deviceNumber] = true

		size, free := diskSpace(m.fullPath(mt.point))
		if size == 0 {
			continue
		}
		inv.Filesystems = append(inv.Filesystems, stabiliseSizes(&fleetv1.Filesystem{Mount: mt.point, Device: mt.device, Type: mt.fsType, SizeBytes: size, FreeBytes: free}, req))
	}
	return newReading(inv), nil
}

// stabiliseSizes gives f the sizes from the last reading if both are still right to within 2 % of
// its total size. That keeps small writes from changing the inventory.
func stabiliseSizes(f *fleetv1.Filesystem, req readRequest) *fleetv1.Filesystem {
	isClose := func(a, b uint64) bool { return max(a, b)-min(a, b) < f.SizeBytes/50 }
	for _, last := range req.last.Part.GetFilesystems() {
		if last.GetMount() == f.Mount && isClose(last.GetSizeBytes(), f.SizeBytes) && isClose(last.GetFreeBytes(), f.FreeBytes) {
			f.SizeBytes = last.GetSizeBytes()
			f.FreeBytes = last.GetFreeBytes()
		}
	}
	return f
}

// mount is an entry of the mount table. deviceNumber has the form "MAJOR:MINOR".
type mount struct{ deviceNumber, point, fsType, device string }

// localMounts returns the root file system and the file systems on local disks, sorted by mount
// point. The format is that of proc_pid_mountinfo(5).
func (m machine) localMounts() (mounts []mount, err error) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	err = m.parseFile("/proc/self/mountinfo", lineParser(func(line []byte) {
		before, after, _ := strings.Cut(string(line), " - ")
		mountFields := strings.Split(before, " ")
		sourceFields := strings.Split(after, " ")
		if len(mountFields) < 5 || len(sourceFields) < 2 {
			return
		}

		mt := mount{mountFields[2], unescape.Replace(mountFields[4]), sourceFields[0], unescape.Replace(sourceFields[1])}
		isImage := slices.Contains([]string{"squashfs", "erofs", "iso9660", "udf"}, mt.fsType)
		isOnDisk := strings.HasPrefix(mt.device, "/dev/") && mt.device != "/dev/fuse" && !isImage
		if mt.point == "/" || mt.fsType == "zfs" || isOnDisk {
			// A later mount hides an earlier one at the same point.
			mounts = append(slices.DeleteFunc(mounts, func(covered mount) bool { return covered.point == mt.point }), mt)
		}
	}))

	slices.SortFunc(mounts, func(a, b mount) int { return cmp.Compare(a.point, b.point) })
	return mounts, err
}

// rootEncrypted reports whether the root file system is encrypted. It returns nil if that file
// system has no block device. mounts must be sorted by mount point.
func (m machine) rootEncrypted(mounts []mount) *bool {
	if len(mounts) == 0 || mounts[0].point != "/" {
		return nil
	}

	dir := "/sys/dev/block/" + mounts[0].deviceNumber
	if !m.hasFile(dir) { // btrfs uses device numbers of its own, so go by the device's name
		device, err := filepath.EvalSymlinks(m.fullPath(mounts[0].device))
		if dir = "/sys/class/block/" + filepath.Base(device); err != nil || !m.hasFile(dir) {
			return nil
		}
	}
	return new(m.isDeviceEncrypted(dir))
}

// isDeviceEncrypted reports whether a block device is a dm-crypt device, or is built only on
// encrypted devices. dir is its folder in /sys.
func (m machine) isDeviceEncrypted(dir string) bool {
	if uuid := m.readText(dir + "/dm/uuid"); strings.HasPrefix(uuid, "CRYPT-LUKS") || strings.HasPrefix(uuid, "CRYPT-PLAIN") {
		return true
	}
	underlying, _ := m.listFolder(dir + "/slaves")
	// A device that is built on others, which the kernel lists as its "slaves", is encrypted only
	// if all of those are.
	return len(underlying) > 0 && !slices.ContainsFunc(underlying, func(name string) bool { return !m.isDeviceEncrypted(dir + "/slaves/" + name) })
}
