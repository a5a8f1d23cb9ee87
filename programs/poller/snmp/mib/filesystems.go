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
	// Net-SNMP calls all of these fixed disks. QNAP's /mnt/ext is always nearly full.
	pseudoMount = regexp.MustCompile(`^/(dev|proc|sys|run|snap|rom|var/run|var/lock|mnt/ext|mnt/snapshot)(/|$)|/@?(docker|containers|kubelet)/|/\.zfs/`)
	// Windows writes "C:\ Label:System  Serial Number 1a2b3c", Junos "/dev/da0s1a, mounted on: /",
	// and FreeBSD's bsnmpd "/var, type: zfs, dev: pool/var".
	mountIn = regexp.MustCompile(`^([A-Z]:)\\|mounted on:? (/.*)|^(/.*), type: `)
	// pseudoType matches bsnmpd's names of what is always full, or is mounted elsewhere too.
	pseudoType = regexp.MustCompile(`, type: (devfs|fdescfs|procfs|linprocfs|linsysfs|nullfs|autofs|cd9660|udf),`)
)

// mount is what hrFSTable says about a row of hrStorageTable.
type mount struct {
	point    string
	readOnly bool
	// kind is hrFSOther for tmpfs, and for btrfs, XFS and ZFS.
	kind string
}

// filesystem is a file system, with its sizes in bytes. As in df, free excludes what is reserved
// for root.
type filesystem struct {
	storage
	free float64
}

// usedRatio returns the share that is used, as df computes it: it is 1 once an ordinary user can
// write no more.
func (f filesystem) usedRatio() float64 { return f.used / max(f.used+f.free, 1) }

// addFilesystems adds the series and the inventory of the file systems among the rows of
// hrStorageTable.
func (p *Poll) addFilesystems(ctx context.Context, all []storage) error {
	err := p.readOnce("mounts", func() error { return p.readMounts(ctx) })
	if err != nil && p.mounts == nil {
		return err
	}
	if !slices.ContainsFunc(all, func(s storage) bool { return holdsFiles(s.kind) }) {
		return err
	}
	disks, disksErr := p.readDisks(ctx)
	if errors.Is(disksErr, client.ErrTimeout) { // without the reserves, a full disk would seem to have room again
		return disksErr
	}
	kept := p.selectFilesystems(all, disks)
	if len(kept) == 0 {
		return err
	}
	p.subtractReserves(kept, disks)
	for _, f := range kept {
		p.addSeries(series.DiskSize, f.size, "mount", f.name)
		p.addSeries(series.DiskFree, f.free, "mount", f.name)
		p.addSeries(series.DiskUsed, f.usedRatio(), "mount", f.name)
		step := uint64(min(f.size, 1<<62))/50 + 1 // round to 2 %, since the inventory is sent again whenever it changes
		p.reading.Inventory.Filesystems = append(p.reading.Inventory.Filesystems,
			&fleetv1.Filesystem{Mount: f.name, SizeBytes: uint64(f.size), FreeBytes: uint64(f.free) / step * step})
	}
	fullest := slices.MaxFunc(kept, func(a, b filesystem) int { return cmp.Compare(a.usedRatio(), b.usedRatio()) })
	p.reading.Found("File systems: %d, the fullest %s at %.1f %%.", len(kept), fullest.name, 100*fullest.usedRatio())
	return cmp.Or(err, disksErr)
}

// readMounts reads hrFSTable into p.mounts.
func (p *Poll) readMounts(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, columns(hrFSEntry, 7, 5, 4, 2)...)
	if err != nil {
		return err
	}
	p.mounts = map[string]mount{}
	for _, row := range rows {
		storageIndex := row.Cells[0].Text()
		access := row.Cells[1].Int()
		p.mounts[storageIndex] = mount{readOnly: access == 2, kind: oidOf(row.Cells[2]), point: row.Cells[3].Text()}
	}
	return nil
}

// selectFilesystems returns the file systems that can fill up, sorted by mount point. It reports
// those that are over the limit or have impossible sizes.
func (p *Poll) selectFilesystems(all []storage, disks map[string]disk) (kept []filesystem) {
	for _, s := range all {
		m := p.mounts[s.index]
		description := s.name
		// AIX describes a file system by its logical volume.
		aixVolume := p.system.enterprise() == ibm && strings.HasPrefix(description, "/dev/")
		if aixVolume {
			s.name = cmp.Or(m.point, s.name)
		}
		s.name = series.LabelValue(cmp.Or(profile.Cut(mountIn, s.name), s.name, s.index))
		// A count of blocks that has overflowed is less than half of the true one.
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
		switch {
		case !holdsFiles(s.kind), s.size == 0, pseudoType.MatchString(description):
		case !aixVolume && pseudoMount.MatchString(s.name), strings.HasSuffix(s.name, "/dev") && s.size < 1<<20: // also in a chroot
		case m.readOnly && (small || s.used >= s.size): // a firmware image
		case m.kind == hrFSOther && (small || s.name == "/tmp") && p.isAppliance(): // a RAM disk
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

// holdsFiles reports whether a row of hrStorageTable with this type is a file system. bsnmpd gives
// the type of the file system instead of a type of storage.
func holdsFiles(kind string) bool {
	_, ofFilesystem := client.Below(kind, hrFSTypes)
	kind = strings.TrimSuffix(kind, ".0")
	return ofFilesystem || strings.HasSuffix(kind, hrStorageFixedDisk) || kind == hrStorageNetworkDisk
}

// isAppliance reports whether a maker has laid out the file systems, and not an admin.
func (p *Poll) isAppliance() bool {
	class := cmp.Or(p.reading.Inventory.GetClass(), p.system.class())
	applianceClass := class != "" && class != "server" && class != "firewall"
	return applianceClass || !p.system.isComputer()
}

// subtractReserves takes from the free space what only root can use, which HOST-RESOURCES-MIB
// counts as free. Net-SNMP gives the exact figure for the file systems that its configuration
// names. For other ext file systems it assumes the default reserve of mke2fs, 5 %, and that of the
// kernel, 2 % up to 16 MiB.
func (p *Poll) subtractReserves(all []filesystem, disks map[string]disk) {
	estimated := false
	for i := range all {
		f := &all[i]
		if d, ok := disks[f.name]; ok {
			f.free = min(f.free, d.available)
		} else if p.mounts[f.index].kind == hrFSLinuxExt2 && !p.isAppliance() {
			f.free = max(0, f.free-0.05*f.size-min(0.02*f.size, 16<<20))
			estimated = true
		}
	}
	if estimated {
		p.reading.Found("The free space of ext file systems assumes that 5 %% are reserved for root. With includeAllDisks in snmpd.conf it is exact.")
	}
}

// disk is a row of dskTable, in bytes.
type disk struct {
	// available is what an ordinary user can still write.
	available float64
	// size and used are 0 unless the agent has their 64-bit columns.
	size, used float64
}

// readDisks returns the rows of dskTable by mount point.
func (p *Poll) readDisks(ctx context.Context) (map[string]disk, error) {
	// The columns are the path, the total and the available KiB, and then the low and the high half
	// of the total, the available and the used KiB.
	rows, err := p.client.Walk(ctx, columns(dskEntry, 2, 6, 7, 11, 12, 13, 14, 15, 16)...)
	disks := map[string]disk{}
	for _, row := range rows {
		total, _ := row.Cells[1].Number()
		kibibytes, known := row.Cells[2].Number()
		available, wide := wideBytes(row.Cells[5], row.Cells[6])
		var d disk
		switch {
		case known && total > 0 && total < 1<<31-1: // BSD counts below zero once root uses its reserve
			d.available = max(kibibytes, 0) * 1024
		case wide && total != 0:
			d.available = available
		default:
			continue
		}
		size, sized := wideBytes(row.Cells[3], row.Cells[4])
		if used, ok := wideBytes(row.Cells[7], row.Cells[8]); ok && sized {
			d.size = size
			d.used = used
		}
		disks[series.LabelValue(row.Cells[0].Text())] = d
	}
	return disks, err
}

// wideBytes joins the two halves of a 64-bit number of kibibytes, and returns it in bytes.
func wideBytes(low, high client.Value) (float64, bool) {
	lower, _ := low.Count()
	upper, known := high.Count()
	return (float64(upper)*(1<<32) + float64(lower)) * 1024, known
}
