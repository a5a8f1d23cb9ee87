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

// storage is a row of hrStorageTable, with its sizes in bytes.
type storage struct {
	index, typeOID, name string
	size, used           float64
}

// readHost reads the load of the processors, the memory and the file systems.
func (p *Poll) readHost(ctx context.Context) error {
	// The columns of hrStorageTable are type, description, unit, size and used.
	rows, err := p.client.Walk(ctx, append(columnOIDs(hrStorageEntry, 2, 3, 4, 5, 6), hrProcessorLoad, hrMemorySize)...)
	presenceErr := p.trackPresence("its storage", len(rows) > 0)
	err = cmp.Or(err, presenceErr)

	var storages []storage
	var cores, measuredCores, loadSum, installedMemory float64
	for _, row := range rows {
		if kibibytes, ok := row.Cells[6].Count(); ok {
			installedMemory = float64(kibibytes) * 1024
		}
		if percent, ok := row.Cells[5].Number(); ok {
			cores++
			if percent >= 0 && percent <= 100 {
				measuredCores++
				loadSum += percent
			}
		}

		unit, _ := row.Cells[2].Count()
		size, hasSize := row.Cells[3].Count()
		used, hasUsed := row.Cells[4].Count()
		// Net-SNMP gives available memory only as a size, and caches only as a used amount. Its old
		// versions for FreeBSD give the buffers as a size.
		name := row.Cells[1].Text()
		if !hasUsed && name == "Memory Buffer" {
			used = size
			hasUsed = hasSize
		}
		if hasUsed || (hasSize && name == "Available memory") {
			storages = append(storages, storage{row.Index, valueAsOID(row.Cells[0]), name, float64(size) * float64(unit), float64(used) * float64(unit)})
		}
	}

	if measuredCores > 0 && err == nil {
		p.reading.Inventory.Hardware.Cores = uint32(cores)
		p.addSeries(series.CPUCores, cores)
		p.addSeries(series.CPUUsed, loadSum/measuredCores/100)
	}

	// Skip a printer's memory and disk. It fills them with jobs and fonts, and that is no fault.
	if cmp.Or(p.reading.Inventory.GetClass(), p.lastClass) == "printer" {
		return err
	}
	if err == nil { // if the rows of the caches were missing, memory would look full
		p.addMemory(storages, installedMemory)
	}

	if errors.Is(err, client.ErrTimeout) {
		return err
	}
	filesystemsErr := p.addFilesystems(ctx, storages)
	return cmp.Or(err, filesystemsErr)
}

// addMemory adds the series for memory and swap, and does not count caches as used. installedMemory
// is hrMemorySize in bytes, or 0 if that is unknown.
func (p *Poll) addMemory(storages []storage, installedMemory float64) {
	var memory, available, swap storage
	var caches float64
	for _, s := range storages {
		switch name := strings.ToLower(s.name); {
		case name == "memory buffers", name == "memory buffer", name == "cached memory", name == "ram (buffers)", name == "ram (cache)":
			caches += s.used
		case name == "available memory":
			available = s
		case name == "swap space":
			swap = s
		case name == "real memory metrics": // bsnmpd's size counts the memory that processes have mapped
			memory = storage{size: installedMemory, used: s.used}
		// This row is ignored, even if it has the type of RAM.
		case name == "shared real memory metrics":
		case name == "physical memory", (s.typeOID == hrStorageRAM || name == "real memory") && memory.size == 0:
			// ESXi 5 gives its real memory a type of its own, so the name counts too.
			memory = s
		}
	}
	if memory.size == 0 || memory.used > memory.size {
		return
	}

	// Prefer the agent's own figure for the available memory. Otherwise subtract the caches from
	// the used memory.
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
