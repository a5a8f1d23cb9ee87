package main

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// report is the page. The first result is warren's.
func report(ctx context.Context, results []*result) string {
	var page strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&page, format+"\n", args...) }
	target := func(what, format string, got, limit float64) {
		verdict := "met"
		if got >= limit {
			verdict = "**missed**"
		}
		line("| %s | "+format+" | under "+format+" | %s |", what, got, limit, verdict)
	}
	w := results[0]
	line("# Fleet benchmarks\n")
	line("`make bench-fleet` wrote this page on %s, on %d cores (%s) that the load generator shares.\n",
		time.Now().Format(time.DateOnly), runtime.NumCPU(), textAfter("/proc/cpuinfo", "model name"))
	line("## One controller\n")
	line("%d devices each report %d series, spread over %s of real time. The telemetry program holds %d minutes of history and evaluates the default rules.\n",
		w.devices, seriesPerDevice, w.minute, w.backlog)
	line("| | measured | target | |\n|---|--:|--:|---|")
	target("processor", "%.2f cores", w.cores, 0.5)
	target("peak resident memory", "%.0f MB", w.steadyMB, 1200)
	target("`"+topk+"`", "%.1f ms", w.steadyTopk, 100)
	target(fmt.Sprintf("%d days of one metric of one device", w.days), "%.1f ms", w.history, 50)
	line("\nThe history was delivered as a backlog, at %.0f samples a second.\n", w.backlogRate)
	line("## Beside Prometheus and VictoriaMetrics\n")
	line("Each starts empty and gets %d minutes of the same fleet as fast as it takes them, one request for each reading, %d at a time. The rates include creating the series. Times are medians of %d queries.\n",
		ingestMinutes, senders, repeats)
	line("| | samples a second | samples a processor second | peak memory | `topk` | `avg by (site)` | %d days of one metric |\n|---|--:|--:|--:|--:|--:|--:|", w.days)
	for _, r := range results {
		var version []byte
		if r.name != warren {
			version, _ = exec.CommandContext(ctx, "dpkg-query", "-W", "-f", " ${source:Upstream-Version}", r.name).Output()
		}
		line("| %s%s | %.0f | %.0f | %.0f MB | %.1f ms | %.1f ms | %.1f ms |", r.name, version, r.perSecond, r.perCPUSecond, r.ingestMB, r.topk, r.bySite, r.history)
	}
	line(`
## What is simulated

- One process plays all devices. About half of their values are random, the rest constant.
- It talks to the telemetry program directly, over loopback. The controller's node, its TLS connections to devices and the exchange with other controllers are not measured.
- warren gets its own compact format and evaluates its default rules. The others get remote write with all labels, which also costs the generator more, and have no rules. They are Debian's builds, older than the Prometheus library in warren, and would be faster with larger requests. VictoriaMetrics runs without its cache of answers.
- The days of one metric are read from a store that holds nothing else, with warm caches.
- The run does not cover the compaction that happens every two hours, or rules that read weeks of history. Both take more memory and processor time.`)
	return page.String()
}
