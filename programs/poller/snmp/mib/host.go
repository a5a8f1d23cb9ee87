package mib

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"warren/fleet/series"
	"warren/programs/poller/snmp/client"
)

// HOST-RESOURCES-MIB (RFC 2790).
const (
	hrMemorySize    = ".1.3.6.1.2.1.25.2.2"
	hrStorageEntry  = ".1.3.6.1.2.1.25.2.3.1"
	hrStorageRAM    = ".1.3.6.1.2.1.25.2.1.2"
	hrDeviceEntry   = ".1.3.6.1.2.1.25.3.2.1"
	hrProcessorLoad = ".1.3.6.1.2.1.25.3.3.1.2"
)

// storage is a row of hrStorageTable, in bytes.
type storage struct {
	index, kind, name string
	size, used        float64
}

// readHost reads the load of the processors, the memory and the file systems.
func (p *Poll) readHost(ctx context.Context) error {
	// The columns of hrStorageTable are type, description, unit, size and used.
	rows, err := p.client.Walk(ctx, append(columns(hrStorageEntry, 2, 3, 4, 5, 6), hrProcessorLoad, hrMemorySize)...)
	presenceErr := p.trackPresence("its storage", len(rows) > 0)
	err = cmp.Or(err, presenceErr)
	var all []storage
	var cores, measured, load, installed float64
	for _, row := range rows {
		if kibibytes, ok := row.Cells[6].Count(); ok {
			installed = float64(kibibytes) * 1024
		}
		if percent, ok := row.Cells[5].Number(); ok {
			cores++
			if percent >= 0 && percent <= 100 {
				measured++
				load += percent
			}
		}
		unit, _ := row.Cells[2].Count()
		size, hasSize := row.Cells[3].Count()
		used, hasUsed := row.Cells[4].Count()
		// Net-SNMP gives available memory as a size only, and caches as used only.
		// Its old versions for FreeBSD give the buffers as a size.
		name := row.Cells[1].Text()
		if !hasUsed && name == "Memory Buffer" {
			used = size
			hasUsed = hasSize
		}
		if hasUsed || (hasSize && name == "Available memory") {
			all = append(all, storage{row.Index, oidOf(row.Cells[0]), name, float64(size) * float64(unit), float64(used) * float64(unit)})
		}
	}
	if measured > 0 && err == nil {
		p.reading.Inventory.Hardware.Cores = uint32(cores)
		p.addSeries(series.CPUCores, cores)
		p.addSeries(series.CPUUsed, load/measured/100)
	}
	// A printer fills its memory and its disk with jobs and fonts, which is nobody's concern.
	if cmp.Or(p.reading.Inventory.GetClass(), p.class) == "printer" {
		return err
	}
	if err == nil { // without its caches, memory would look full
		p.addMemory(all, installed)
	}
	if errors.Is(err, client.ErrTimeout) {
		return err
	}
	filesystemsErr := p.addFilesystems(ctx, all)
	return cmp.Or(err, filesystemsErr)
}

// addMemory adds the series for memory and swap, and does not count caches as used. installed is
// hrMemorySize in bytes, or 0.
func (p *Poll) addMemory(all []storage, installed float64) {
	var memory, available, swap storage
	var caches float64
	for _, s := range all {
		switch name := strings.ToLower(s.name); {
		case name == "memory buffers", name == "memory buffer", name == "cached memory", name == "ram (buffers)", name == "ram (cache)":
			caches += s.used
		case name == "available memory":
			available = s
		case name == "swap space":
			swap = s
		case name == "real memory metrics": // bsnmpd's size counts the memory that processes have mapped
			memory = storage{size: installed, used: s.used}
		case name == "shared real memory metrics":
		case name == "physical memory", (s.kind == hrStorageRAM || name == "real memory") && memory.size == 0: // ESXi 5 has a type of its own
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
	p.addSeries(series.MemoryTotal, memory.size)
	p.addSeries(series.MemoryAvailable, memory.size-memory.used)
	p.addSeries(series.MemoryUsed, memory.used/memory.size)
	if swap.size > 0 {
		p.addSeries(series.SwapTotal, swap.size)
		p.addSeries(series.SwapUsed, swap.used)
	}
}
