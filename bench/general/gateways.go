package main

import (
	"fmt"
	"slices"
	"time"
)

func gatewaySteps() []step {
	return []step{
		labStep("subnet", slices.Concat(subnetRows("to", ""), subnetRows("from", "_down"))...),
		labStep("failover",
			rowMaker{"fail-over after SIGKILL, worst", under("killed", 1, 5*time.Second)},
			rowMaker{"fail-over after the LAN cable is pulled, worst", under("unplugged", 1, 5*time.Second)}),
		labStep("names", rowMaker{"the answer to a DNS query, p99", answerTime}),
		labStep("clients",
			rowMaker{"a gateway's memory with 500 busy phones", clientMemory("gateway_mb", "echoes_per_second")},
			rowMaker{"the same, with phones that send as fast as they can", clientMemory("saturated_mb", "saturated_echoes_per_second")}),
	}
}

// subnetRows returns the rows of one direction, whose figures end in suffix.
func subnetRows(direction, suffix string) []rowMaker {
	compare := func(mode, theirs, baselineName string, target float64) rowMaker {
		what := fmt.Sprintf("TCP %s a LAN host, %s gateway, against %s", direction, mode, baselineName)
		return rowMaker{what, faster(mode+suffix, theirs+suffix, baselineName, "Mbit/s", target)}
	}
	return []rowMaker{
		compare("kernel", "overlay", "the overlay", 0.9),
		compare("kernel", "tailscale", "tailscaled", 1),
		compare("userspace", "overlay", "the overlay", 0.5),
	}
}

// under holds the quantile p of a duration against a target.
func under(name string, p float64, target time.Duration) cells {
	return func(f figures) (row, bool) {
		s := milliseconds(f.list(name))
		return row{
			warren: fmt.Sprintf("%s (median %s, %d runs)", short(s.at(p)), short(s.median()), len(s)),
			target: "under " + short(target), verdict: atMost(ratio(s.at(p), target), 1, "%.2f"),
		}, len(s) > 0
	}
}

// answerTime has dnsmasq beside it, which shows how much of the tail is the machine's.
func answerTime(f figures) (row, bool) {
	ours, ok := under("answer", 0.99, time.Millisecond)(f)
	theirs, _ := under("dnsmasq", 0.99, time.Millisecond)(f)
	ours.baseline = "dnsmasq: " + theirs.warren
	return ours, ok
}

func clientMemory(memory, rate string) cells {
	return func(f figures) (row, bool) {
		pings, _ := f.number(rate)
		resident, ok := f.number(memory)
		return row{warren: fmt.Sprintf("%.0f MB at %.0f pings a second", resident, pings), target: "under 100 MB", verdict: atMost(resident, 100, "%.0f MB")}, ok
	}
}
