package mib

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/profile"
)

// The file systems of HOST-RESOURCES-MIB (RFC 2790), and Net-SNMP's own table (UCD-SNMP-MIB).
const (
	hrStorageFixedDisk   = ".1.3.6.1.2.1.25.2.1.4"
	hrStorageNetworkDisk = ".1.3.6.1.2.1.25.2.1.10"
	hrFSEntry            = ".1.3.6.1.2.1.25.3.8.1"
	hrFSTypes            = ".1.3.6.1.2.1.25.3.9"
	hrFSOther            = hrFSTypes + ".1"
	hrFSLinuxExt2        = hrFSTypes + ".23"
	dskEntry             = ".1.3.6.1.4.1.2021.9.1"
)

// maxMounts bounds the file systems of one device.
const maxMounts = 100

var (
	// pseudoMountPoint matches the mount points that are not worth monitoring, although Net-SNMP
	// reports them as fixed disks. One of them is QNAP's /mnt/ext, which is always nearly full.
	pseudoMountPoint = regexp.MustCompile(`^/(dev|proc|sys|run|snap|rom|var/run|var/lock|mnt/ext|mnt/snapshot)(/|$)|/@?(docker|containers|kubelet)/|/\.zfs/`)
	// mountPointPattern finds the mount point in a description. Windows writes "C:\ Label:System
	// Serial Number 1a2b3c", Junos writes "/dev/da0s1a, mounted on: /", and FreeBSD's bsnmpd writes
	// "/var, type: zfs, dev: pool/var".
	mountPointPattern = regexp.MustCompile(`^([A-Z]:)\\|mounted on:? (/.*)|^(/.*), type: `)
	// pseudoType matches bsnmpd's descriptions of the file systems that are always full, or are
	// mounted elsewhere too.
	pseudoType = regexp.MustCompile(`, type: (devfs|fdescfs|procfs|linprocfs|linsysfs|nullfs|autofs|cd9660|udf),`)
)

// mount is a row of hrFSTable, which tells more about a file system in hrStorageTable.
type mount struct {
	point    string
	readOnly bool
	// fsType is an OID below hrFSTypes. It is hrFSOther for tmpfs, but also for btrfs, XFS and ZFS.
	fsType string
}

// filesystem is a file system, with its sizes in bytes. As in df, free excludes the space that is
// reserved for root.
type filesystem struct {
	storage
	free float64
}

// usedRatio returns the share that is used, as df computes it: it is 1 once an ordinary user can
// write no more.
func (f filesystem) usedRatio() float64 { return f.used / max(f.used+f.free, 1) }

// addFilesystems picks the file systems from the rows of hrStorageTable, and adds them to the
// series and the inventory.
func (p *Poll) addFilesystems(ctx context.Context, storages []storage) error {
	err := p.readOncePerRenewal("mounts", func() error { return p.readMounts(ctx) })
	if err != nil && p.mounts == nil {
		return err
	}
	if !slices.ContainsFunc(storages, func(s storage) bool { return isFilesystem(s.typeOID) }) {
		return err
	}

	disks, disksErr := p.readDisks(ctx)
	// Without the space that is reserved for root, a full disk would seem to have room again.
	if errors.Is(disksErr, client.ErrTimeout) {
		return disksErr
	}

	filesystems := p.selectFilesystems(storages, disks)
	if len(filesystems) == 0 {
		return err
	}
	p.subtractReserves(filesystems, disks)

	for _, f := range filesystems {
		p.addSeries(series.DiskSize, f.size, "mount", f.name)
		p.addSeries(series.DiskFree, f.free, "mount", f.name)
		p.addSeries(series.DiskUsed, f.usedRatio(), "mount", f.name)
		// Round the free space down to steps of 2 % of the size, since the inventory is sent again
		// whenever it changes.
		step := uint64(min(f.size, 1<<62))/50 + 1
		p.reading.Inventory.Filesystems = append(p.reading.Inventory.Filesystems,
			&fleetv1.Filesystem{Mount: f.name, SizeBytes: uint64(f.size), FreeBytes: uint64(f.free) / step * step})
	}

	fullest := slices.MaxFunc(filesystems, func(a, b filesystem) int { return cmp.Compare(a.usedRatio(), b.usedRatio()) })
	p.reading.AddFinding("File systems: %d, the fullest %s at %.1f %%.", len(filesystems), fullest.name, 100*fullest.usedRatio())
	return cmp.Or(err, disksErr)
}

// readMounts reads hrFSTable into p.mounts.
func (p *Poll) readMounts(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, columnOIDs(hrFSEntry, 7, 5, 4, 2)...)
	if err != nil {
		return err
	}

	p.mounts = map[string]mount{}
	for _, row := range rows {
		storageIndex := row.Cells[0].Text()
		access := row.Cells[1].Int()
		p.mounts[storageIndex] = mount{readOnly: access == 2, fsType: valueAsOID(row.Cells[2]), point: row.Cells[3].Text()}
	}
	return nil
}

// selectFilesystems returns the file systems that can fill up, sorted by mount point. It counts the
// file systems beyond maxMounts as omitted, and reports those with impossible sizes as unreadable.
func (p *Poll) selectFilesystems(storages []storage, disks map[string]disk) (kept []filesystem) {
	for _, s := range storages {
		m := p.mounts[s.index]
		description := s.name
		// AIX describes a file system by its logical volume.
		aixVolume := p.system.enterpriseNumber() == enterpriseIBM && strings.HasPrefix(description, "/dev/")
		if aixVolume {
			s.name = cmp.Or(m.point, s.name)
		}
		s.name = series.LabelValue(cmp.Or(profile.Extract(mountPointPattern, s.name), s.name, s.index))

		// If dskTable gives more than twice the size, the block count in hrStorageTable has
		// overflowed.
		if d := disks[s.name]; d.size > 2*s.size {
			s.size = d.size
			s.used = d.used
		}

		small := s.size < 1<<30
		mountedTwice := slices.ContainsFunc(kept, func(other filesystem) bool {
			sameUsage := other.size == s.size && other.used == s.used
			below := strings.HasPrefix(s.name, strings.TrimSuffix(other.name, "/")+"/")
			return other.name == s.name || (sameUsage && below)
		})
		// The empty cases leave the file system out. A tiny one whose name ends in /dev belongs to
		// a chroot.
		switch {
		case !isFilesystem(s.typeOID), s.size == 0, pseudoType.MatchString(description):
		case !aixVolume && pseudoMountPoint.MatchString(s.name), strings.HasSuffix(s.name, "/dev") && s.size < 1<<20:
		case m.readOnly && (small || s.used >= s.size): // a firmware image
		case m.fsType == hrFSOther && (small || s.name == "/tmp") && p.isAppliance(): // a RAM disk
		case mountedTwice:
		case len(kept) == maxMounts:
			p.reading.Omitted["mount"]++
		case s.used > s.size: // one of the two has overflowed
			p.addSeries(series.MountUnreadable, 1, "mount", s.name)
		default:
			kept = append(kept, filesystem{s, s.size - s.used})
		}
	}

	slices.SortFunc(kept, func(a, b filesystem) int { return cmp.Compare(a.name, b.name) })
	return kept
}

// isFilesystem reports whether a row of hrStorageTable with the given type is a file system. bsnmpd
// gives the type of the file system there, instead of a type of storage.
func isFilesystem(typeOID string) bool {
	_, isFSType := client.Below(typeOID, hrFSTypes)
	typeOID = strings.TrimSuffix(typeOID, ".0")
	return isFSType || strings.HasSuffix(typeOID, hrStorageFixedDisk) || typeOID == hrStorageNetworkDisk
}

// isAppliance reports whether the device's file systems were laid out by its maker, and not by an
// admin.
func (p *Poll) isAppliance() bool {
	class := cmp.Or(p.reading.Inventory.GetClass(), p.system.knownClass())
	applianceClass := class != "" && class != "server" && class != "firewall"
	return applianceClass || !p.system.isComputer()
}

// subtractReserves subtracts the space that only root can use from the free space of each file
// system. HOST-RESOURCES-MIB counts that reserve as free.
//
// Net-SNMP gives the exact figure in dskTable, but only for the file systems that its configuration
// names. For other ext file systems, subtractReserves assumes the default reserve of mke2fs, 5 %,
// plus the kernel's reserve, which is 2 % but at most 16 MiB.
func (p *Poll) subtractReserves(filesystems []filesystem, disks map[string]disk) {
	estimated := false
	for i := range filesystems {
		f := &filesystems[i]
		if d, ok := disks[f.name]; ok {
			f.free = min(f.free, d.available)
		} else if p.mounts[f.index].fsType == hrFSLinuxExt2 && !p.isAppliance() {
			f.free = max(0, f.free-0.05*f.size-min(0.02*f.size, 16<<20))
			estimated = true
		}
	}

	if estimated {
		p.reading.AddFinding("The free space of ext file systems assumes that 5 %% are reserved for root. With includeAllDisks in snmpd.conf it is exact.")
	}
}

// disk is a row of dskTable, in bytes.
type disk struct {
	// available is the space that an ordinary user can still write to.
	available float64
	// size and used are 0 unless the agent has their 64-bit columns.
	size, used float64
}

// readDisks returns the rows of dskTable by mount point.
func (p *Poll) readDisks(ctx context.Context) (map[string]disk, error) {
	// The columns are the path, the total KiB and the available KiB, and then three 64-bit numbers,
	// each as a low and a high half: the total, the available and the used KiB.
	rows, err := p.client.Walk(ctx, columnOIDs(dskEntry, 2, 6, 7, 11, 12, 13, 14, 15, 16)...)
	disks := map[string]disk{}
	for _, row := range rows {
		totalKiB, _ := row.Cells[1].Number()
		availableKiB, hasAvailable := row.Cells[2].Number()
		available64, hasAvailable64 := bytesFromHalves(row.Cells[5], row.Cells[6])

		var d disk
		switch {
		case hasAvailable && totalKiB > 0 && totalKiB < 1<<31-1: // the 32-bit columns have not overflowed
			// BSD counts below zero once root uses its reserve.
			d.available = max(availableKiB, 0) * 1024
		case hasAvailable64 && totalKiB != 0:
			d.available = available64
		default:
			continue
		}

		size, hasSize := bytesFromHalves(row.Cells[3], row.Cells[4])
		if used, ok := bytesFromHalves(row.Cells[7], row.Cells[8]); ok && hasSize {
			d.size = size
			d.used = used
		}
		disks[series.LabelValue(row.Cells[0].Text())] = d
	}
	return disks, err
}

// bytesFromHalves joins the two halves of a 64-bit number of kibibytes, and returns the result in
// bytes. It also reports whether the agent has given the high half.
func bytesFromHalves(low, high client.Value) (float64, bool) {
	lower, _ := low.Count()
	upper, known := high.Count()
	return (float64(upper)*(1<<32) + float64(lower)) * 1024, known
}
