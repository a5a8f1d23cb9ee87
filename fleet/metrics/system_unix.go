//go:build unix

package metrics

import (
	"context"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/load"
	"github.com/shirou/gopsutil/v4/mem"
	"github.com/shirou/gopsutil/v4/net"
)

func (c *counters) readCores(ctx context.Context) { c.cores, _ = cpu.TimesWithContext(ctx, true) }

func interfaceCounters(ctx context.Context) []net.IOCountersStat {
	all, _ := net.IOCountersWithContext(ctx, true)
	return externalInterfaces(all)
}

// loadAverages returns the load averages over 1, 5 and 15 minutes, or nil if they are unknown.
func loadAverages(ctx context.Context) []float64 {
	l, err := load.AvgWithContext(ctx)
	if err != nil {
		return nil
	}
	return []float64{roundValue(l.Load1), roundValue(l.Load5), roundValue(l.Load15)}
}

// readSwap returns the total and the used swap space, in bytes.
func readSwap(ctx context.Context) (total, used float64, ok bool) {
	m, err := mem.SwapMemoryWithContext(ctx)
	if err != nil {
		return 0, 0, false
	}
	return float64(m.Total), float64(m.Used), true
}
