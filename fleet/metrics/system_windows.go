package metrics

import (
	"context"
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/mem"
	"github.com/shirou/gopsutil/v4/net"
	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
	"warren/fleet/series"
)

//nolint:gochecknoglobals // a library is loaded once for the process
var (
	getPerformanceInfo = windows.NewLazySystemDLL("kernel32.dll").NewProc("K32GetPerformanceInfo")
	getTCPStatistics   = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetTcpStatisticsEx")
)

func (c *counters) readCores(ctx context.Context) {
	var err error
	if c.cores, err = cpu.TimesWithContext(ctx, true); err != nil {
		c.cores = coresOfGroup()
	}
	for i := range c.cores {
		c.cores[i].Irq = 0 // it is part of System
	}
	c.waitsUnknown = true
}

// coresOfGroup reads the up to 64 processors of the node's group. gopsutil reads all
// groups, but by a call that is not documented.
func coresOfGroup() (cores []cpu.TimesStat) {
	var all [64]struct { // SYSTEM_PROCESSOR_PERFORMANCE_INFORMATION
		idle, kernel, user int64
		_                  [3]int64
	}
	var size uint32
	if windows.NtQuerySystemInformation(windows.SystemProcessorPerformanceInformation, unsafe.Pointer(&all), uint32(unsafe.Sizeof(all)), &size) != nil {
		return nil
	}
	for i, t := range all[:min(uintptr(size)/unsafe.Sizeof(all[0]), 64)] {
		cores = append(cores, cpu.TimesStat{CPU: fmt.Sprint("cpu", i), User: float64(t.user) / 1e7, System: float64(t.kernel-t.idle) / 1e7, Idle: float64(t.idle) / 1e7})
	}
	return cores
}

// loadAverages has no source: Windows keeps none.
func loadAverages(context.Context) []float64 { return nil }

// swap is the page files.
func swap(ctx context.Context) (total, used float64, ok bool) {
	files, err := mem.SwapDevicesWithContext(ctx)
	for _, f := range files {
		total += float64(f.UsedBytes + f.FreeBytes)
		used += float64(f.UsedBytes)
	}
	return total, used, err == nil
}

// diskCounters are kept by the partition manager, which asks no disk for them.
func diskCounters(context.Context) map[string]disk.IOCountersStat {
	const ioctlDiskPerformance, size = 0x70020, 88
	disks := map[string]disk.IOCountersStat{}
	for d := range winsys.Disks() {
		if answer, err := d.Ask(ioctlDiskPerformance, nil, size, size); err == nil {
			disks[d.Name] = parseDiskPerformance(answer)
		}
	}
	return disks
}

// parseDiskPerformance reads DISK_PERFORMANCE, whose times count 100 ns. IoTime starts
// anywhere, and grows while the disk is not idle.
func parseDiskPerformance(b []byte) disk.IOCountersStat {
	const (
		bytesRead    = 0
		bytesWritten = 8
		idleTime     = 32
		queryTime    = 56
	)
	at := func(offset int) uint64 { return binary.LittleEndian.Uint64(b[offset:]) }
	return disk.IOCountersStat{ReadBytes: at(bytesRead), WriteBytes: at(bytesWritten), IoTime: (at(queryTime) - at(idleTime)) / 10_000}
}

// interfaceCounters has the network cards: filters, switches and tunnels would count the
// same bytes again. A container has none, and keeps all but loopback and filters.
func interfaceCounters(context.Context) []net.IOCountersStat {
	const (
		hardware   = 1
		filter     = 2
		notPresent = 6
	)
	var table *windows.MibIfTable2
	if windows.GetIfTable2Ex(windows.MibIfTableNormal, &table) != nil {
		return nil
	}
	defer windows.FreeMibTable(unsafe.Pointer(table))
	var cards, others []net.IOCountersStat
	rows := unsafe.Slice(&table.Table[0], table.NumEntries)
	for i := range rows {
		row := &rows[i]
		n := net.IOCountersStat{Name: windows.UTF16ToString(row.Alias[:]), BytesRecv: row.InOctets, BytesSent: row.OutOctets, Errin: row.InErrors, Errout: row.OutErrors}
		switch flags := row.InterfaceAndOperStatusFlags; {
		case flags&filter != 0 || row.Type == windows.IF_TYPE_SOFTWARE_LOOPBACK || row.OperStatus == notPresent:
		case flags&hardware != 0:
			cards = append(cards, n)
		default:
			others = append(others, n)
		}
	}
	if len(cards) > 0 {
		return cards
	}
	return others
}

// addSystem adds the kernel's own totals; no process or socket is visited.
func (r *reading) addSystem(context.Context) {
	if n, ok := establishedConnections(); ok {
		r.add(series.TCPConnections, float64(n))
	}
	var info struct { // PERFORMANCE_INFORMATION
		size                  uint32
		_                     [10]uintptr
		_, processes, threads uint32
	}
	info.size = uint32(unsafe.Sizeof(info))
	if ok, _, _ := getPerformanceInfo.Call(uintptr(unsafe.Pointer(&info)), uintptr(info.size)); ok != 0 {
		r.add(series.Processes, float64(info.processes))
		r.add(series.Threads, float64(info.threads))
	}
}

func establishedConnections() (n uint32, ok bool) {
	const currEstab = 8
	for _, family := range []uintptr{windows.AF_INET, windows.AF_INET6} {
		var stats [15]uint32 // MIB_TCPSTATS
		if failure, _, _ := getTCPStatistics.Call(uintptr(unsafe.Pointer(&stats)), family); failure == 0 {
			n += stats[currEstab]
			ok = true
		}
	}
	return n, ok
}

func mountPoints(context.Context) (points []volume) {
	volumes, _ := winsys.Volumes()
	for _, v := range volumes {
		points = append(points, volume{point: v.Mount})
	}
	return points
}
