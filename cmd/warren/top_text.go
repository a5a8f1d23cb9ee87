package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// topOrders are what processes can be sorted by. The first letter is the key.
func topOrders() []string {
	return []string{"cpu", "memory", "threads", "sockets", "files", "pid", "user", "name"}
}

// processes are those to list, in order. Among equals the busiest stays first.
func (o topOptions) processes(f *fleetv1.LiveFrame) []*fleetv1.LiveProcess {
	list := slices.SortedStableFunc(slices.Values(f.GetProcesses()), func(a, b *fleetv1.LiveProcess) int {
		switch o.sort {
		case "memory":
			return cmp.Compare(b.GetMemory(), a.GetMemory())
		case "threads":
			return cmp.Compare(b.GetThreads(), a.GetThreads())
		case "sockets":
			return cmp.Compare(b.GetSockets(), a.GetSockets())
		case "files":
			return cmp.Compare(b.GetFiles(), a.GetFiles())
		case "pid":
			return cmp.Compare(a.GetPid(), b.GetPid())
		case "user":
			return cmp.Compare(a.GetUser(), b.GetUser())
		case "name":
			return cmp.Compare(a.GetName(), b.GetName())
		}
		return cmp.Compare(b.GetCpu(), a.GetCpu())
	})
	return list[:min(len(list), int(o.limit))]
}

// topTable is a heading and the processes. Its columns are fixed, so that they
// stand still from second to second. On a narrow screen user and state give way.
func topTable(f *fleetv1.LiveFrame, o topOptions, width int) []string {
	row := "%7v %s %-8.8s %6s %10s %7v %7v %5v %s"
	if width < 80 {
		row = "%7v%.0s%.0s %6s %10s %7v %7v %5v %s"
	}
	count := func(n *uint32) any {
		if n == nil {
			return "-"
		}
		return *n
	}
	lines := []string{fmt.Sprintf(row, "PID", fixedWidth("USER", 9), "STATE", "CPU%", "MEMORY", "THREADS", "SOCKETS", "FILES", "NAME")}
	for _, p := range o.processes(f) {
		lines = append(lines, printable(fmt.Sprintf(row, p.GetPid(), fixedWidth(printable(p.GetUser()), 9), p.GetState(), fmt.Sprintf("%.1f", 100*p.GetCpu()),
			size(uint64(p.GetMemory())), p.GetThreads(), count(p.Sockets), count(p.Files), p.GetName())))
	}
	return lines
}

// topSummary is the lines above the processes. Unless room is 0, cores, disks and
// interfaces each get about that many lines.
func topSummary(f *fleetv1.LiveFrame, width, room int) []string {
	amount := func(bytes float64) string { return size(uint64(bytes)) }
	share := func(title string, used, total float64) string {
		return fmt.Sprintf("%-8s%s  %s of %s", title, topBar(used/max(total, 1), 20), amount(used), amount(total))
	}
	minutes := int64(f.GetUptimeSeconds()) / 60
	cpu := "CPU     " + topBar(f.GetCpu(), 20)
	if l := f.GetLoad(); len(l) == 3 {
		cpu += fmt.Sprintf("  load %.2f %.2f %.2f", l[0], l[1], l[2])
	}
	lines := []string{fmt.Sprintf("%s  %s  up %dd %dh %dm  %d processes, %d threads", f.GetDevice(), millis(f.GetTime()).Format(time.TimeOnly),
		minutes/(24*60), minutes/60%24, minutes%60, f.GetProcessCount(), f.GetThreadCount()), cpu}
	lines = append(lines, topCores(f.GetCores(), width, room)...)
	lines = append(lines, share("Memory", f.GetMemoryUsed(), f.GetMemoryTotal()))
	if f.GetSwapTotal() > 0 {
		lines = append(lines, share("Swap", f.GetSwapUsed(), f.GetSwapTotal()))
	}
	for _, d := range topBusiest(f.GetDisks(), room, (*fleetv1.LiveDisk).GetBusy) {
		lines = append(lines, fmt.Sprintf("Disk    %-10s read %10s/s  write %10s/s  %3.0f%% busy", d.GetName(), amount(d.GetReadRate()), amount(d.GetWriteRate()), 100*d.GetBusy()))
	}
	for _, n := range topBusiest(f.GetInterfaces(), room, func(n *fleetv1.LiveInterface) float64 { return n.GetReceiveRate() + n.GetSendRate() }) {
		lines = append(lines, fmt.Sprintf("Network %-10s in   %10s/s  out   %10s/s", n.GetName(), amount(n.GetReceiveRate()), amount(n.GetSendRate())))
	}
	for i, l := range lines {
		lines[i] = printable(l)
	}
	return lines
}

// topBusiest is list, or its n busiest where it has more and n is not 0.
func topBusiest[T any](list []T, n int, busy func(T) float64) []T {
	if n == 0 || len(list) <= n {
		return list
	}
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(busy(b), busy(a)) })[:n]
}

// topCores gives each core a bar, or one character where bars have no room.
func topCores(cores []float64, width, room int) (lines []string) {
	const indent, barWidth = 8, 18
	perLine := max((width-indent)/barWidth, 1)
	cell := func(used float64) string { return topBar(used, barWidth-9) + "  " }
	if room > 0 && len(cores) > room*perLine {
		perLine, cell = max(width-indent, 1), func(used float64) string { return string('▁' + rune(topLevel(used, 7))) }
	}
	title := "Cores"
	for some := range slices.Chunk(cores, perLine) {
		line := fmt.Sprintf("%-*s", indent, title)
		for _, used := range some {
			line += cell(used)
		}
		lines = append(lines, strings.TrimRight(line, " "))
		title = ""
	}
	return lines
}

func topBar(ratio float64, width int) string {
	return fmt.Sprintf("[%-*s] %3d%%", width, strings.Repeat("|", topLevel(ratio, width)), topLevel(ratio, 100))
}

// topLevel is ratio on a scale from 0 to full, whatever a device has sent.
func topLevel(ratio float64, full int) int { return min(max(int(ratio*float64(full)+0.5), 0), full) }
