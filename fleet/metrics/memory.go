package metrics

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v4/mem"
)

// readMemory returns the total and the available memory, in bytes.
func readMemory(ctx context.Context) (total, available float64, ok bool) {
	m, err := mem.VirtualMemoryWithContext(ctx)
	if err != nil || m.Total == 0 {
		return 0, 0, false
	}
	arcstats, _ := os.ReadFile("/proc/spl/kstat/zfs/arcstats") // only Linux with ZFS has it
	return float64(m.Total), float64(min(m.Available+shrinkableARC(string(arcstats), m.Total), m.Total)), true
}

// shrinkableARC returns how many bytes of its cache (the ARC) ZFS gives up when programs need
// memory. Linux counts those bytes as used. total is the size of the machine's memory.
func shrinkableARC(arcstats string, total uint64) uint64 {
	stats := map[string]uint64{}
	for line := range strings.Lines(arcstats) {
		if f := strings.Fields(line); len(f) == 3 { // name, type, value
			stats[f[0]], _ = strconv.ParseUint(f[2], 10, 63)
		}
	}

	// A container with its own memory limit sees the host's cache, but gains no memory when that
	// shrinks.
	if stats["memory_all_bytes"] > total+total/10 || stats["size"] > total {
		return 0
	}
	return stats["size"] - min(stats["c_min"], stats["size"])
}
