package main

import (
	"context"
	"fmt"
	"os/exec"

	"warren/bench/benchmesh"
)

// page is the manual's page of the figures.
type page struct{ *benchmesh.Page }

func (p *page) nodes(n *nodes) {
	p.TargetSection("Real nodes", fmt.Sprintf("A demo with three controllers on loopback. %d devices of this build and %[1]d of the previous release idle side by side for %s; their means are compared.", pairs, n.idle))
	more := func(what, unit string, current, previous, limit float64) {
		p.Under(fmt.Sprintf("%s (%.2f against %.2f)", what, current, previous), "%+.2f "+unit, current-previous, limit)
	}
	more("resident memory", "MB", n.current.memory, n.previous.memory, 5)
	more("CPU, with the programs that it runs", "%% of a core", n.current.cpu, n.previous.cpu, 0.1)
	more("sent to each controller over TCP, with headers", "kB a minute", n.current.sent, n.previous.sent, 2)
	p.Under(fmt.Sprintf("a new process to `warren top`, worst of %d", repeats), "%.2f s", n.live.Seconds(), 2)
	p.Under("a breach just after a reading to the webhook", "%.0f s", n.breach.Seconds(), 120)
	p.Under("`kill -9` of a device to the webhook", "%.0f s", n.dead.Seconds(), 45)
	p.Line("\nEach alert is timed once. The breached rule is evaluated every 30 seconds and has no `for`, like the default rule for a full disk. The daily check for updates falls outside the idle period.")
}

// stores expects warren's result first.
func (p *page) stores(ctx context.Context, results []*result) {
	w := results[0]
	p.TargetSection("One controller", fmt.Sprintf("%d devices each report %d series, spread over %s of real time. The telemetry program holds %d minutes of history and evaluates the default rules.",
		w.devices, benchmesh.SeriesPerDevice, w.minute, w.backlog))
	p.Under("CPU", "%.2f cores", w.cores, 0.5)
	p.Under("peak resident memory", "%.0f MB", w.steadyMB, 1200)
	p.Under("`"+topk+"`", "%.1f ms", w.steadyTopk, 100)
	p.Line("\nThe history was delivered as a backlog, at %.0f samples a second.\n", w.backlogRate)
	p.Line("## Beside Prometheus and VictoriaMetrics\n")
	p.Line("Each starts empty and gets %d minutes of the same fleet as fast as it takes them, one request for each reading, %d at a time. The rates include creating the series. Times are medians of %d queries.\n",
		ingestMinutes, senders, repeats)
	p.Line("| | samples a second | samples a CPU second | peak memory | `topk` | `avg by (site)` |\n|---|--:|--:|--:|--:|--:|")
	for _, r := range results {
		var version []byte
		if r.name != warren {
			version, _ = exec.CommandContext(ctx, "dpkg-query", "-W", "-f", " ${source:Upstream-Version}", r.name).Output()
		}
		p.Line("| %s%s | %.0f | %.0f | %.0f MB | %.1f ms | %.1f ms |", r.name, version, r.perSecond, r.perCPUSecond, r.ingestMB, r.topk, r.bySite)
	}
	p.Line(`
### What is simulated

- One process plays all devices. About half of their values are random, the rest constant.
- It talks to the telemetry program directly, over loopback. The controller's node, its TLS connections to devices and the exchange with other controllers are not measured.
- warren gets its own compact format and evaluates its default rules. The others get remote write with all labels, which also costs the generator more, and have no rules. They are Debian's builds, older than the Prometheus library in warren, and would be faster with larger requests. VictoriaMetrics runs without its cache of answers.
- The run does not cover the compaction that happens every two hours, or rules that read weeks of history. Both take more memory and CPU time.`)
}
