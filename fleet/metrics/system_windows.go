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
		c.cores = readGroupCores()
	}
	for i := range c.cores {
		c.cores[i].Irq = 0 // interrupt time is already part of System
	}
	c.waitsUnknown = true
}

// readGroupCores returns the times of the up to 64 processors in the node's processor group. It is
// the fallback for gopsutil, which reads all groups but uses an undocumented call.
func readGroupCores() (cores []cpu.TimesStat) {
	var all [64]struct { // SYSTEM_PROCESSOR_PERFORMANCE_INFORMATION
		idle, kernel, user int64
		_                  [3]int64
	}
	var size uint32
	if windows.NtQuerySystemInformation(windows.SystemProcessorPerformanceInformation, unsafe.Pointer(&all), uint32(unsafe.Sizeof(all)), &size) != nil {
		return nil
	}

	// The times count 100 ns, and kernel time includes idle time.
	for i, t := range all[:min(uintptr(size)/unsafe.Sizeof(all[0]), 64)] {
		cores = append(cores, cpu.TimesStat{CPU: fmt.Sprint("cpu", i), User: float64(t.user) / 1e7, System: float64(t.kernel-t.idle) / 1e7, Idle: float64(t.idle) / 1e7})
	}
	return cores
}

// loadAverages returns nil, because Windows keeps no load averages.
func loadAverages(context.Context) []float64 { return nil }

// readSwap returns the total and the used size of the page files, in bytes.
func readSwap(ctx context.Context) (total, used float64, ok bool) {
	files, err := mem.SwapDevicesWithContext(ctx)
	for _, f := range files {
		total += float64(f.UsedBytes + f.FreeBytes)
		used += float64(f.UsedBytes)
	}
	return total, used, err == nil
}

// diskCounters returns the counters of each disk. They come from the partition manager, which does
// not access the disk to answer.
func diskCounters(context.Context) map[string]disk.IOCountersStat {
	const ioctlDiskPerformance, size = 0x70020, 88
	disks := map[string]disk.IOCountersStat{}
	for d := range winsys.Disks() {
		if answer, err := d.Query(ioctlDiskPerformance, nil, size, size); err == nil {
			disks[d.Name] = parseDiskPerformance(answer)
		}
	}
	return disks
}

// parseDiskPerformance parses a DISK_PERFORMANCE structure, whose times count 100 ns. The IoTime of
// the result starts at an arbitrary value, and grows while the disk is not idle.
func parseDiskPerformance(b []byte) disk.IOCountersStat {
	const (
		bytesRead    = 0
		bytesWritten = 8
		idleTime     = 32
		queryTime    = 56
	)
	fieldAt := func(offset int) uint64 { return binary.LittleEndian.Uint64(b[offset:]) }
	return disk.IOCountersStat{ReadBytes: fieldAt(bytesRead), WriteBytes: fieldAt(bytesWritten), IoTime: (fieldAt(queryTime) - fieldAt(idleTime)) / 10_000}
}

// interfaceCounters returns the counters of the network cards only, since filters, switches and
// tunnels would count the same bytes again. A container has no cards, so there it returns all
// interfaces but loopback and filters.
func interfaceCounters(context.Context) []net.IOCountersStat {
	const (
		hardwareFlag     = 1
		filterFlag       = 2
		statusNotPresent = 6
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
		// Skip filters, loopback and interfaces that are not present.
		case flags&filterFlag != 0 || row.Type == windows.IF_TYPE_SOFTWARE_LOOPBACK || row.OperStatus == statusNotPresent:
		case flags&hardwareFlag != 0:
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

// addSystemTotals adds the numbers of connections, processes and threads. It uses the kernel's own
// totals, and inspects no single process or socket.
func (r *reading) addSystemTotals(context.Context) {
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
	// currEstab is the index of dwCurrEstab in MIB_TCPSTATS.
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

func listVolumes(context.Context) (out []volume) {
	volumes, _ := winsys.Volumes()
	for _, v := range volumes {
		out = append(out, volume{mountPoint: v.Mount})
	}
	return out
}
