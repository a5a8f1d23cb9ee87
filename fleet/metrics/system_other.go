//go:build !linux && !windows

package metrics

import (
	"context"
	"slices"
	"strings"

	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/net"
	psutil "github.com/shirou/gopsutil/v4/process"

	"warren/fleet/series"
)

func diskCounters(ctx context.Context) map[string]disk.IOCountersStat {
	disks, _ := disk.IOCountersWithContext(ctx)
	return disks
}

func outwardInterfaces(all []net.IOCountersStat) []net.IOCountersStat {
	return slices.DeleteFunc(all, func(n net.IOCountersStat) bool {
		return n.Name == "lo0" || strings.HasPrefix(n.Name, "utun")
	})
}

func (r *reading) addSystem(ctx context.Context) {
	if pids, err := psutil.PidsWithContext(ctx); err == nil {
		r.add(series.Processes, float64(len(pids)))
	}
}

func mountPoints(ctx context.Context) []volume {
	partitions, _ := disk.PartitionsWithContext(ctx, false)
	var points []volume
	seen := map[string]bool{}
	for _, p := range partitions {
		// The hidden volumes of macOS share their free space with the one that has the users' files.
		hidden := slices.Contains(p.Opts, "nobrowse") && p.Mountpoint != "/System/Volumes/Data"
		isStorage := p.Fstype != "devfs" && p.Fstype != "autofs"
		if !seen[p.Device] && !hidden && !slices.Contains(p.Opts, "ro") && isStorage {
			seen[p.Device] = true
			points = append(points, volume{point: p.Mountpoint})
		}
	}
	return points
}

// readProcesses leaves empty what it may not read.
func readProcesses(ctx context.Context) []process {
	all, _ := psutil.ProcessesWithContext(ctx)
	var out []process
	for _, p := range all {
		name, err := p.NameWithContext(ctx)
		if err != nil {
			continue
		}
		started, _ := p.CreateTimeWithContext(ctx)
		threads, _ := p.NumThreadsWithContext(ctx)
		one := process{id: processID{uint32(p.Pid), uint64(started)}, name: name, threads: uint32(threads)}
		one.user, _ = p.UsernameWithContext(ctx)
		if t, err := p.TimesWithContext(ctx); err == nil {
			one.cpuSeconds = t.User + t.System
		}
		if m, err := p.MemoryInfoWithContext(ctx); err == nil {
			one.memory = m.RSS
		}
		out = append(out, one)
	}
	return out
}

// countDescriptors has no cheap source on these systems.
func countDescriptors(uint32) (sockets, files uint32, ok bool) { return 0, 0, false }
