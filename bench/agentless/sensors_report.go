package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// together is the cost of a node and its programs. The node's memory is its anonymous one.
func together(costs map[string]cost, node string) cost {
	sum := cost{cpu: costs[node].cpu, memory: costs[node].anonymous}
	for name, c := range costs {
		if strings.HasPrefix(name, node+"/") {
			sum.cpu += c.cpu
			sum.memory += c.memory
		}
	}
	return sum
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

func (s *sensorBench) page() string {
	if s.costs == nil {
		return ""
	}
	p := newPage("Benchmarks of sensors")
	percent := func(c cost) float64 { return 100 * c.cpu.Seconds() / s.window.Seconds() }
	controller := slices.MaxFunc([]string{"hq-1", "hq-2", "hq-3"}, func(a, b string) int {
		return int(together(s.costs, a).cpu - together(s.costs, b).cpu)
	})
	load := fmt.Sprintf("%d sensors at %.0f messages a second", s.count, float64(s.count)/sensorsEvery.Seconds())
	poller := together(s.costs, fullPoller)
	p.AtMost(load+": the poller's CPU", "%.1f %% of a core", percent(poller), 20)
	p.AtMost("the poller's memory", "%.0f MB", poller.memory, 120)
	p.AtMost("the CPU of the busiest controller", "%.1f %% of a core", percent(together(s.costs, controller)), 25)
	if s.set > 0 {
		p.AtMost("from `sensors set` until the last sensor has the setting", "%.0f s", s.set.Seconds(), 60)
	}
	if s.searchedAtRest != nil {
		search := fmt.Sprintf("the slowest search or count over %d sensors", largeFleet*s.count)
		p.AtMost(search+", while they report", "%.0f ms", milliseconds(slices.Max(s.searchedBusy)), 100)
		p.AtMost("the same with the controllers at rest", "%.0f ms", milliseconds(slices.Max(s.searchedAtRest)), 100)
	}
	slowest := -100.0
	for i := range s.pagesWith {
		slowest = max(slowest, 100*(s.pagesWith[i].Seconds()/s.pagesWithout[i].Seconds()-1))
	}
	p.AtMost("the other command that the sensors slow most", "%+.0f %%", slowest, 10)
	p.AtMost("another member's CPU", "%+.2f %% of a core", percent(s.costs[bystander])-percent(s.costs[plainPrefix+bystander]), 0.05)
	p.AtMost("its anonymous memory", "%+.1f MB", s.costs[bystander].anonymous-s.costs[plainPrefix+bystander].anonymous, 2)

	p.Line("\n## Beside a bare subscriber\n\n| | CPU | memory | without the source |\n|---|--:|--:|--:|")
	for _, row := range [][2]string{{"the poller: node and program", fullPoller}, {"the busiest controller: node and programs", controller}} {
		with := together(s.costs, row[1])
		without := together(s.costs, plainPrefix+row[1])
		p.Line("| %s | %.1f %% | %.0f MB | %.1f %%, %.0f MB |", row[0], percent(with), with.memory, percent(without), without.memory)
	}
	program := s.costs[fullPoller+"/poller"]
	bare := s.costs[subscriber]
	p.Line("| the poller program alone | %.1f %% | %.0f MB | |", percent(program), program.memory)
	p.Line("| %s, which only prints the messages | %.1f %% | %.0f MB | |", subscriber, percent(bare), bare.memory)
	p.Line("\nAll sensors were online %.0f s after the source was added, of which up to %.0f s are the wait for each one's next message.", s.found.Seconds(), sensorsEvery.Seconds())
	if s.updated > 0 {
		p.Line("`sensors update` reached the last of them after %.0f s, and each exactly once.", s.updated.Seconds())
	}

	p.Line("\n## Commands\n\n| `warren` | without the sensors | with them |\n|---|--:|--:|")
	for i, args := range otherPages() {
		p.Line("| `%s` | %.1f ms | %.1f ms |", strings.Join(args, " "), milliseconds(s.pagesWithout[i]), milliseconds(s.pagesWith[i]))
	}
	p.Line("\n| `warren`, over %d sensors | while they report | at rest |\n|---|--:|--:|", largeFleet*s.count)
	for i, took := range s.searchedAtRest {
		p.Line("| `%s` | %.0f ms | %.0f ms |", strings.Join(searches()[i], " "), milliseconds(s.searchedBusy[i]), milliseconds(took))
	}
	p.Line(`
## Method

- The broker is Debian's mosquitto. The sensors are simulated on one connection, and each sends flat JSON with four numbers and three texts.
- A second mesh of the same shape has no source. Both are measured at the same time, and their commands take turns. So the comparison leaves out that the technician here shares two cores with the poller and the controllers.
- Neither Debian nor conda-forge has a package of Telegraf, so the baseline is a bare subscriber.
- Costs are means over %.0f s. Memory is the resident size of the programs, and the anonymous memory of the node, whose other pages are those of the shared binary.
- The time of a command is the median of 41 runs, each from the start of its process to the end. The console's pages ask the same services.
- For the searches, %d sources read the same sensors, which then report once a minute. All three controllers store them, on the same two cores. For the times at rest, the poller is stopped.`, s.window.Seconds(), largeFleet)
	return p.String()
}
