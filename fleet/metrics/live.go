package metrics

import (
	"cmp"
	"context"
	"time"

	"github.com/shirou/gopsutil/v4/host"

	fleetv1 "warren/api/warren/fleet/v1"
)

// How many processes a frame has by each column.
const (
	defaultProcesses = 50
	MaxProcesses     = 1000
)

// Live calls show with a frame of this machine after half a second, then each
// second, until ctx ends or show returns an error. While show blocks, nothing is
// measured. For processes see fleetv1.LiveRequest.
func Live(ctx context.Context, processes uint32, show func(*fleetv1.LiveFrame) error) error {
	before := readCounters(ctx)
	table := processTable{count: countDescriptors}
	table.update(time.Now(), readProcesses(ctx))
	next := time.NewTimer(time.Second / 2)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next.C:
			next.Reset(time.Second)
		}
		now := readCounters(ctx)
		f := frame(ctx, now.since(before))
		rows := table.update(time.Now(), readProcesses(ctx))
		before = now
		for _, r := range rows {
			f.ProcessCount++
			f.ThreadCount += r.GetThreads()
		}
		f.Processes = leading(rows, int(min(cmp.Or(processes, defaultProcesses), MaxProcesses)))
		if err := show(f); err != nil {
			return err
		}
	}
}

// frame has everything but the processes.
func frame(ctx context.Context, a activity) *fleetv1.LiveFrame {
	f := &fleetv1.LiveFrame{Time: time.Now().UnixMilli(), Cpu: a.used, Cores: a.cores, Disks: a.disks, Interfaces: a.interfaces}
	f.Load = loadAverages(ctx)
	if total, available, ok := memory(ctx); ok {
		f.MemoryTotal = total
		f.MemoryUsed = total - available
	}
	f.SwapTotal, f.SwapUsed, _ = swap(ctx)
	if seconds, err := host.UptimeWithContext(ctx); err == nil {
		f.UptimeSeconds = float64(seconds)
	}
	return f
}
