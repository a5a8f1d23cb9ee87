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

// counter describes a performance counter. Multiplying its values by factor gives the values of the
// named series.
type counter struct {
	series string
	factor float64
}

// Measure returns the averages of the last minute for the running machines.
func (p *provider) Measure(ctx context.Context, r *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	if len(running) == 0 {
		return nil
	}
	if err := p.loadCounterIDs(ctx); err != nil {
		r.MarkUnread("performance", err)
		return nil
	}

	var metricIDs string
	for _, id := range slices.Sorted(maps.Keys(p.counters)) {
		metricIDs += "<metricId>" + xmlElement("counterId", id) + xmlElement("instance", "") + "</metricId>"
	}

	var mu sync.Mutex
	values := make(map[string]cloud.Values, len(running))
	queryBatch := func(batch []cloud.Instance) error {
		var specs strings.Builder
		keyByRef := map[string]string{}
		for _, i := range batch {
			keyByRef[i.Ref] = i.Key
			specs.WriteString("<querySpec>" + xmlRef("entity", vmType, i.Ref) + xmlElement("maxSample", samplesPerMinute) + metricIDs + xmlElement("intervalId", sampleSeconds) + "</querySpec>")
		}

		response, err := p.queryManager(ctx, "QueryPerf", "perfManager", specs.String())
		mu.Lock()
		defer mu.Unlock()
		for _, entity := range response.All("returnval") {
			values[keyByRef[entity.Text("entity")]] = p.averageSamples(entity)
		}
		return err
	}

	err := cloud.ForEachParallel(ctx, slices.Collect(slices.Chunk(running, machinesPerQuery)), func(batch []cloud.Instance) error { return querySkippingDeleted(batch, queryBatch) })
	if err != nil {
		r.MarkUnread("performance", err)
	}
	return values
}

// averageSamples averages the samples of one machine in a response to QueryPerf.
func (p *provider) averageSamples(entity *cloud.Element) cloud.Values {
	values := cloud.Values{}
	for _, metric := range entity.All("value") {
		var sum, count float64
		for _, text := range metric.Texts("value") {
			if n, err := strconv.ParseUint(text, 10, 63); err == nil { // -1 stands for no sample
				sum += float64(n)
				count++
			}
		}
		if perfCounter, known := p.counters[metric.Text("id/counterId")]; known && count > 0 {
			values[perfCounter.series] = sum / count * perfCounter.factor
		}
	}
	return values
}

// loadCounterIDs fills p.counters on first use. The IDs have to be looked up, since they differ
// between servers.
func (p *provider) loadCounterIDs(ctx context.Context) error {
	if len(p.counters) > 0 {
		return nil
	}

	content, err := p.serviceContent(ctx)
	if err != nil {
		return err
	}
	manager, err := p.retrieveOne(ctx, "PerformanceManager", content.Text("perfManager"), "perfCounter")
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

	p.counters = map[string]counter{}
	for _, info := range manager.properties["perfCounter"].All("PerfCounterInfo") {
		if found, isWanted := wanted[info.Text("groupInfo/key")+"."+info.Text("nameInfo/key")]; isWanted && info.Text("rollupType") == "average" {
			p.counters[info.Text("key")] = found
		}
	}
	if len(p.counters) == 0 {
		return cloud.Refuse("%s names no performance counters; check the user's permissions", product)
	}
	return nil
}
