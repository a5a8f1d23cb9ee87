package mib

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/profile"
	"warren/fleet/series"
)

// HOST-RESOURCES-MIB (RFC 2790).
const (
	hrStorageEntry     = ".1.3.6.1.2.1.25.2.3.1"
	hrStorageRAM       = ".1.3.6.1.2.1.25.2.1.2"
	hrStorageFixedDisk = ".1.3.6.1.2.1.25.2.1.4"
	hrDeviceEntry      = ".1.3.6.1.2.1.25.3.2.1"
	hrProcessorLoad    = ".1.3.6.1.2.1.25.3.3.1.2"
	hrFSEntry          = ".1.3.6.1.2.1.25.3.8.1"
	hrFSOther          = ".1.3.6.1.2.1.25.3.9.1"
)

// maxMounts bounds the file systems of one device.
const maxMounts = 100

var (
	// Net-SNMP calls all of these fixed disks. QNAP's /mnt/ext is always nearly full.
	pseudoMount = regexp.MustCompile(`^/(dev|proc|sys|run|snap|rom|var/run|var/lock|mnt/ext|mnt/snapshot)(/|$)|/@?(docker|containers|kubelet)/|/\.zfs/`)
	// Windows writes "C:\ Label:System  Serial Number 1a2b3c", and Junos "/dev/da0s1a, mounted on: /".
	mountIn = regexp.MustCompile(`^([A-Z]:)\\|mounted on:? (/.*)`)
)

// mount is what hrFSTable tells of a row of hrStorageTable.
type mount struct {
	readOnly bool
	// untyped holds for tmpfs, and for btrfs and ZFS.
	untyped bool
}

// storage is a row of hrStorageTable, in bytes.
type storage struct {
	index, kind, name string
	size, used        float64
}

func (p *Poll) readHost(ctx context.Context) error {
	rows, err := p.client.Walk(ctx, append(columns(hrStorageEntry, 2, 3, 4, 5, 6), hrProcessorLoad)...)
	err = cmp.Or(err, p.stillThere("its storage", len(rows) > 0))
	var all []storage
	var cores, measured, load float64
	for _, row := range rows {
		if percent, ok := row.Cells[5].Number(); ok {
			if cores++; percent >= 0 && percent <= 100 {
				measured, load = measured+1, load+percent
			}
		}
		unit, _ := row.Cells[2].Count()
		size, sized := row.Cells[3].Count()
		used, known := row.Cells[4].Count()
		// Net-SNMP gives available memory as a size only, and caches as used only.
		if name := row.Cells[1].Text(); known || sized && name == "Available memory" {
			all = append(all, storage{row.Index, oidOf(row.Cells[0]), name, float64(size) * float64(unit), float64(used) * float64(unit)})
		}
	}
	if measured > 0 && err == nil {
		p.reading.Inventory.Hardware.Cores = uint32(cores)
		p.add(series.CPUCores, cores)
		p.add(series.CPUUsed, load/measured/100)
	}
	// A printer fills its memory and its disk with jobs and fonts, which is nobody's concern.
	if cmp.Or(p.reading.Inventory.GetClass(), p.class) == "printer" {
		return err
	}
	if err == nil { // without its caches, memory would look full
		p.addMemory(all)
	}
	if errors.Is(err, client.ErrTimeout) {
		return err
	}
	return cmp.Or(err, p.addFilesystems(ctx, all))
}

func (p *Poll) addMemory(all []storage) {
	var memory, available, swap storage
	var caches float64
	for _, s := range all {
		switch name := strings.ToLower(s.name); {
		case name == "memory buffers", name == "cached memory", name == "ram (buffers)", name == "ram (cache)":
			caches += s.used
		case name == "available memory":
			available = s
		case name == "swap space":
			swap = s
		case name == "physical memory", s.kind == hrStorageRAM && memory.size == 0:
			memory = s
		}
	}
	if memory.size == 0 || memory.used > memory.size {
		return
	}
	if available.size > 0 && available.size <= memory.size {
		memory.used = memory.size - available.size
	} else if caches <= memory.used {
		memory.used -= caches
	}
	p.reading.Inventory.Hardware.MemoryBytes = uint64(memory.size)
	p.add(series.MemoryTotal, memory.size)
	p.add(series.MemoryAvailable, memory.size-memory.used)
	p.add(series.MemoryUsed, memory.used/memory.size)
	if swap.size > 0 {
		p.add(series.SwapTotal, swap.size)
		p.add(series.SwapUsed, swap.used)
	}
}

func (p *Poll) addFilesystems(ctx context.Context, all []storage) error {
	err := p.once("mounts", func() error {
		rows, err := p.client.Walk(ctx, columns(hrFSEntry, 7, 5, 4)...)
		if err == nil {
			p.mounts = map[string]mount{}
			for _, row := range rows {
				p.mounts[row.Cells[0].Text()] = mount{readOnly: row.Cells[1].Int() == 2, untyped: oidOf(row.Cells[2]) == hrFSOther}
			}
		}
		return err
	})
	if err != nil && p.mounts == nil {
		return err
	}
	var kept []storage
	for _, s := range all {
		s.name = series.LabelValue(cmp.Or(profile.Cut(mountIn, s.name), s.name, s.index))
		small, m := s.size < 1<<30, p.mounts[s.index]
		switch {
		case s.kind != hrStorageFixedDisk, s.size == 0, pseudoMount.MatchString(s.name):
		case m.readOnly && (small || s.used >= s.size), m.untyped && (small || s.name == "/tmp"): // firmware images, and RAM disks
		case slices.ContainsFunc(kept, func(k storage) bool { // mounted twice
			return k.name == s.name || k.size == s.size && k.used == s.used && strings.HasPrefix(s.name, strings.TrimSuffix(k.name, "/")+"/")
		}):
		case len(kept) == maxMounts:
			p.reading.Omitted["mount"]++
		case s.used > s.size: // one of the two has overflowed
			p.add(series.MountUnreadable, 1, "mount", s.name)
		default:
			kept = append(kept, s)
		}
	}
	slices.SortFunc(kept, func(a, b storage) int { return cmp.Compare(a.name, b.name) })
	for _, s := range kept {
		p.add(series.DiskSize, s.size, "mount", s.name)
		p.add(series.DiskFree, s.size-s.used, "mount", s.name)
		p.add(series.DiskUsed, s.used/s.size, "mount", s.name)
		step := uint64(min(s.size, 1<<62))/50 + 1 // the inventory is sent again whenever it changes
		p.reading.Inventory.Filesystems = append(p.reading.Inventory.Filesystems,
			&fleetv1.Filesystem{Mount: s.name, SizeBytes: uint64(s.size), FreeBytes: uint64(s.size-s.used) / step * step})
	}
	if len(kept) > 0 {
		fullest := slices.MaxFunc(kept, func(a, b storage) int { return cmp.Compare(a.used/a.size, b.used/b.size) })
		p.reading.Found("File systems: %d, the fullest %s at %.1f %%.", len(kept), fullest.name, 100*fullest.used/fullest.size)
	}
	return err
}
