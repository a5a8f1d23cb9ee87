package main

import (
	"context"
	"fmt"
	"os/exec"

	"warren/bench/benchmesh"
)

// idle is the mean cost of the members whose names begin with prefix.
func (b *bench) idle(prefix string) (mean cost) {
	for i := range idleMembers {
		c := b.costs[fmt.Sprint(prefix, i)]
		mean.cpu += c.cpu / idleMembers
		mean.anonymous += c.anonymous / idleMembers
	}
	return mean
}

// polling is what a member pays for it: its program, and what its node takes more than an idle one.
func (b *bench) polling(member string) cost {
	node := b.costs[member]
	program := b.costs[member+"/program"]
	idle := b.idle("idle-")
	return cost{
		cpu:    program.cpu + max(node.cpu-idle.cpu, 0),
		memory: program.memory + max(node.anonymous-idle.anonymous, 0), polls: node.polls,
	}
}

// each is the CPU time of one poll, in milliseconds.
func (c cost) each() float64 { return c.cpu.Seconds() * 1000 / float64(c.polls) }

func (b *bench) percent(c cost) float64 { return 100 * c.cpu.Seconds() / b.window.Seconds() }

// newPage begins a page, up to the head of its table of targets.
func newPage(title string) *benchmesh.Page {
	p := benchmesh.NewPage(title, "bench-agentless", "the targets and the controllers share")
	p.TargetSection("Targets", "")
	return p
}

func (b *bench) page(ctx context.Context) string {
	p := newPage("Benchmarks of monitoring without an agent")
	full := b.polling(fullPoller)
	snmp := b.costs[b.snmpExporter.name]
	blackbox := b.costs[b.blackbox.name]
	p.AtMost("CPU time of an SNMP poll, as a share of snmp_exporter's", "%.2f", b.polling(snmpPoller).each()/snmp.each(), 0.7)
	p.AtMost("CPU time of a probe, as a share of blackbox_exporter's", "%.2f", b.polling(probePoller).each()/blackbox.each(), 0.7)
	p.AtMost("memory for both, against the two exporters together", "%.0f MB", full.memory, snmp.memory+blackbox.memory)
	load := fmt.Sprintf("%d interfaces and %d probes every %.0f s", b.switches*ports, b.probes, b.every.Seconds())
	p.AtMost(load+": CPU", "%.1f %% of a core", b.percent(full), 5)
	p.AtMost(load+": memory", "%.0f MB", full.memory, 80)
	if b.finished {
		p.AtMost("with half of the targets dead, the latest poll of the others is late by", "%.2f s", b.late.Seconds(), 1)
		p.AtMost(fmt.Sprintf("`warren discover` of a /24 that holds one device with %d addresses", hosts+1), "%.1f s", b.sweep.Seconds(), 10)
		p.AtMost(fmt.Sprintf("from the death of a device that is pinged every %s to the webhook", canaryEvery), "%.0f s", b.alert.Seconds(), 3*canaryEvery.Seconds())
	}
	now := b.idle("idle-")
	before := b.idle("before-")
	programs := 0.0
	for i := range idleMembers {
		if _, ok := b.costs[fmt.Sprint("idle-", i, "/program")]; ok {
			programs++
		}
	}
	p.AtMost("a member that polls nothing: poller programs", "%.0f", programs, 0)
	p.AtMost(fmt.Sprintf("its CPU (%.2f against %.2f in the previous release)", b.percent(now), b.percent(before)), "%+.2f %% of a core", b.percent(now)-b.percent(before), 0.05)
	p.AtMost(fmt.Sprintf("its anonymous memory (%.1f against %.1f)", now.anonymous, before.anonymous), "%+.1f MB", now.anonymous-before.anonymous, 2)

	p.Line("\n## Beside the exporters\n\nAll poll the same targets during the same %.0f seconds. Memory is the mean resident size. "+
		"warren's figures are its poller program, which is in brackets, and what its node takes more than an idle one.\n", b.window.Seconds())
	p.Line("| | polls | CPU time of one | memory |\n|---|--:|--:|--:|")
	ours := func(what, member string) {
		c := b.polling(member)
		program := b.costs[member+"/program"]
		program.polls = c.polls
		p.Line("| warren, %s | %d | %.2f ms (%.2f) | %.0f MB (%.0f) |", what, c.polls, c.each(), program.each(), c.memory, program.memory)
	}
	theirs := func(e *exporter) {
		version, _ := exec.CommandContext(ctx, "dpkg-query", "-W", "-f", "${source:Upstream-Version}", e.name).Output()
		c := b.costs[e.name]
		p.Line("| %s %s | %d | %.2f ms | %.0f MB |", e.name, version, c.polls, c.each(), c.memory)
	}
	ours("SNMP", snmpPoller)
	theirs(b.snmpExporter)
	ours("probes", probePoller)
	theirs(b.blackbox)
	ours("both", fullPoller)
	p.Line(`
## Method

- The targets are Debian's snmpd, nginx and dnsmasq, on %d addresses of one network namespace. snmpd shows %d interfaces by v2c. A dead target drops every packet.
- Of ten probes, four are pings, two TCP, two HTTP, one HTTPS and one DNS. warren sends three echoes for a ping, and blackbox_exporter one.
- snmp_exporter walks both tables of interfaces, as its module if_mib does. warren reads only the columns that it reports, and computes rates.
- warren's figures include scheduling, the outbox on disk and the delivery to three controllers. The exporters' figures do not include the Prometheus that would schedule and store. Nobody's include the controllers.
- Nodes are compared by their anonymous memory. The pages of their binary are shared, and a node drops and reloads them, which moves its resident size by up to 20 MB.
- The sweep and the alert are timed once, while the other sources are polled. The device dies as soon as its first poll has arrived.`, hosts, ports)
	return p.String()
}
