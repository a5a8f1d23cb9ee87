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

// externalInterfaces leaves out loopback and tunnels.
func externalInterfaces(all []net.IOCountersStat) []net.IOCountersStat {
	return slices.DeleteFunc(all, func(n net.IOCountersStat) bool {
		return n.Name == "lo0" || strings.HasPrefix(n.Name, "utun")
	})
}

func (r *reading) addSystemTotals(ctx context.Context) {
	if pids, err := psutil.PidsWithContext(ctx); err == nil {
		r.add(series.Processes, float64(len(pids)))
	}
}

// listVolumes returns one volume for each writable file system that can fill up.
func listVolumes(ctx context.Context) []volume {
	partitions, _ := disk.PartitionsWithContext(ctx, false)
	var volumes []volume
	seenDevices := map[string]bool{}
	for _, p := range partitions {
		// The hidden volumes of macOS share their free space with the volume that holds the users'
		// files.
		hidden := slices.Contains(p.Opts, "nobrowse") && p.Mountpoint != "/System/Volumes/Data"
		isStorage := p.Fstype != "devfs" && p.Fstype != "autofs"
		if !seenDevices[p.Device] && !hidden && !slices.Contains(p.Opts, "ro") && isStorage {
			seenDevices[p.Device] = true
			volumes = append(volumes, volume{mountPoint: p.Mountpoint})
		}
	}
	return volumes
}

// readProcesses lists the processes. It leaves empty the fields that it is not allowed to read.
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
		proc := process{id: processID{uint32(p.Pid), uint64(started)}, name: name, threads: uint32(threads)}
		proc.user, _ = p.UsernameWithContext(ctx)
		if t, err := p.TimesWithContext(ctx); err == nil {
			proc.cpuSeconds = t.User + t.System
		}
		if m, err := p.MemoryInfoWithContext(ctx); err == nil {
			proc.memory = m.RSS
		}
		out = append(out, proc)
	}
	return out
}

// countDescriptors always fails, because these systems have no cheap way to count descriptors.
func countDescriptors(uint32) (sockets, files uint32, ok bool) { return 0, 0, false }
