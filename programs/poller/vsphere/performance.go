package vsphere

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"
)

const (
	// The real-time statistics have a sample every 20 seconds. The last three make a minute.
	sampleSeconds    = 20
	samplesPerMinute = 3
	// machinesPerQuery is how many machines one query names, as VMware advises.
	machinesPerQuery = 50
)

// counter is a performance counter. Its values times factor give the values of the named series.
type counter struct {
	series string
	factor float64
}

func (c *center) Measure(ctx context.Context, r *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	if len(running) == 0 {
		return nil
	}
	if err := c.readCounters(ctx); err != nil {
		r.Unread("performance", err)
		return nil
	}
	var metrics string
	for _, id := range slices.Sorted(maps.Keys(c.counters)) {
		metrics += "<metricId>" + element("counterId", id) + element("instance", "") + "</metricId>"
	}
	var mu sync.Mutex
	values := make(map[string]cloud.Values, len(running))
	ask := func(batch []cloud.Instance) error {
		var specs strings.Builder
		keys := map[string]string{}
		for _, i := range batch {
			keys[i.Ref] = i.Key
			specs.WriteString("<querySpec>" + refElement("entity", vmType, i.Ref) + element("maxSample", samplesPerMinute) + metrics + element("intervalId", sampleSeconds) + "</querySpec>")
		}
		answer, err := c.read(ctx, "QueryPerf", "perfManager", specs.String())
		mu.Lock()
		defer mu.Unlock()
		for _, entity := range answer.All("returnval") {
			values[keys[entity.Text("entity")]] = c.valuesOf(entity)
		}
		return err
	}
	err := cloud.Each(ctx, slices.Collect(slices.Chunk(running, machinesPerQuery)), func(batch []cloud.Instance) error { return askSkippingDeleted(batch, ask) })
	if err != nil {
		r.Unread("performance", err)
	}
	return values
}

// valuesOf averages the samples of one machine in an answer to QueryPerf.
func (c *center) valuesOf(entity *cloud.Element) cloud.Values {
	values := cloud.Values{}
	for _, metric := range entity.All("value") {
		var sum, count float64
		for _, text := range metric.Texts("value") {
			if n, err := strconv.ParseUint(text, 10, 63); err == nil { // -1 stands for no sample
				sum += float64(n)
				count++
			}
		}
		if perfCounter, known := c.counters[metric.Text("id/counterId")]; known && count > 0 {
			values[perfCounter.series] = sum / count * perfCounter.factor
		}
	}
	return values
}

// readCounters finds the IDs of the counters once, since they differ between servers.
func (c *center) readCounters(ctx context.Context) error {
	if len(c.counters) > 0 {
		return nil
	}
	content, err := c.serviceContent(ctx)
	if err != nil {
		return err
	}
	manager, err := c.retrieveOne(ctx, "PerformanceManager", content.Text("perfManager"), "perfCounter")
	if err != nil {
		return err
	}
	const (
		hundredthsOfPercent = 1e-4
		kibibytes           = 1024
	)
	wanted := map[string]counter{
		"cpu.usage": {series.CPUUsed, hundredthsOfPercent}, "mem.usage": {series.MemoryUsed, hundredthsOfPercent},
		"virtualDisk.read": {series.DiskRead, kibibytes}, "virtualDisk.write": {series.DiskWritten, kibibytes},
		"net.received": {series.NetworkReceived, kibibytes}, "net.transmitted": {series.NetworkSent, kibibytes},
	}
	c.counters = map[string]counter{}
	for _, info := range manager.properties["perfCounter"].All("PerfCounterInfo") {
		if found, isWanted := wanted[info.Text("groupInfo/key")+"."+info.Text("nameInfo/key")]; isWanted && info.Text("rollupType") == "average" {
			c.counters[info.Text("key")] = found
		}
	}
	if len(c.counters) == 0 {
		return cloud.Refuse("%s names no performance counters; check the user's permissions", product)
	}
	return nil
}
