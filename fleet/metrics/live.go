package metrics

import (
	"cmp"
	"context"
	"time"

	"github.com/shirou/gopsutil/v4/host"

	fleetv1 "warren/api/warren/fleet/v1"
)

// A frame lists the top processes by each column, such as CPU or memory. These are the default and
// the maximum number of processes per column.
const (
	defaultProcesses = 50
	MaxProcesses     = 1000
)

// Live calls show with a frame of this machine's measurements: first after half a second, and then
// every second. It returns when ctx ends or show returns an error. Nothing is measured while show
// blocks. perColumn is the number of top processes to list by each column, or 0 for the default;
// see fleetv1.LiveRequest.
func Live(ctx context.Context, perColumn uint32, show func(*fleetv1.LiveFrame) error) error {
	before := readCounters(ctx)
	table := processTable{countDescriptors: countDescriptors}
	table.buildRows(time.Now(), readProcesses(ctx))

	timer := time.NewTimer(time.Second / 2)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			timer.Reset(time.Second)
		}

		now := readCounters(ctx)
		frame := newFrame(ctx, now.activitySince(before))
		rows := table.buildRows(time.Now(), readProcesses(ctx))
		before = now
		for _, r := range rows {
			frame.ProcessCount++
			frame.ThreadCount += r.GetThreads()
		}
		frame.Processes = topProcesses(rows, int(min(cmp.Or(perColumn, defaultProcesses), MaxProcesses)))

		if err := show(frame); err != nil {
			return err
		}
	}
}

// newFrame returns a frame with everything but the processes.
func newFrame(ctx context.Context, a activity) *fleetv1.LiveFrame {
	f := &fleetv1.LiveFrame{Time: time.Now().UnixMilli(), Cpu: a.used, Cores: a.cores, Disks: a.disks, Interfaces: a.interfaces}
	f.Load = loadAverages(ctx)

	if total, available, ok := readMemory(ctx); ok {
		f.MemoryTotal = total
		f.MemoryUsed = total - available
	}
	f.SwapTotal, f.SwapUsed, _ = readSwap(ctx)
	if seconds, err := host.UptimeWithContext(ctx); err == nil {
		f.UptimeSeconds = float64(seconds)
	}
	return f
}
