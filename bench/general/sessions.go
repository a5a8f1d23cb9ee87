package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"warren/bench/baseline"
	"warren/bench/benchmesh"
)

// noTarget marks a comparison that is only reported.
const noTarget = 0

// sessionSteps are each a scenario of the lab, with the rows made of its figures.
func sessionSteps() []step {
	return append([]step{
		labStep("large-file",
			rowMaker{"`cp` of 1 GB, against scp", faster("warren", "scp", "scp", "MB/s", 1)},
			rowMaker{"`cp` of 1 GB, against rsync", faster("warren", "rsync", "rsync", "MB/s", 1)},
			rowMaker{"`cp` of 1 GB, against tuned scp", faster("warren", "tuned", "scp", "MB/s", noTarget)}),
		labStep("small-files",
			rowMaker{"`cp -r` of 10,000 small files, against tar through ssh", faster("warren", "tar", "tar", "MB/s", 1)},
			rowMaker{"`cp -r` of 10,000 small files, against tar through tuned ssh", faster("warren", "tuned", "tar", "MB/s", noTarget)}),
		labStep("forward",
			rowMaker{"a forward, against plain TCP in the overlay", faster("warren", "overlay", "the overlay", "Mbit/s", 0.9)},
			rowMaker{"a forward, against `ssh -L`", faster("warren", "ssh", "ssh", "Mbit/s", noTarget)}),
		labStep("output",
			rowMaker{"output in a terminal", faster("warren_terminal", "ssh_terminal", "`ssh -tt`", "MB/s", 0.8)},
			rowMaker{"the same with `--transport tcp`", faster("tcp_terminal", "ssh_terminal", "`ssh -tt`", "MB/s", noTarget)},
			rowMaker{"output without a terminal", faster("warren_pipe", "ssh_pipe", "ssh", "MB/s", noTarget)}),
		labStep("keys",
			rowMaker{"a key's echo, p50", sooner("warren", "ssh", "ssh", 0.5, 1.3)},
			rowMaker{"a key's echo with `--transport tcp`, p50", sooner("tcp", "ssh", "ssh", 0.5, noTarget)},
			rowMaker{"a key's echo, p99", sooner("warren", "ssh", "ssh", 0.99, noTarget)},
			rowMaker{"the floor: a bare TCP echo through the tunnel, p50", sooner("overlay", "wireguard", "wireguard-go", 0.5, noTarget)}),
		labStep("recording",
			rowMaker{"recorded: a key's echo, p50", sooner("recorded_keys", "plain_keys", "unrecorded", 0.5, 1.1)},
			rowMaker{"recorded: output in a terminal", faster("recorded_output", "plain_output", "unrecorded", "MB/s", 0.9)},
			rowMaker{"recorded: the device's CPU time for that output", recordingCost}),
		labStep("lossy-keys",
			rowMaker{"lossy link: ping outside the tunnels", linkByPing},
			rowMaker{"lossy link: a key's echo, p95", lossyEcho}),
		labStep("lossy-bulk",
			rowMaker{"lossy link: output without a terminal", withSize(faster("warren_pipe", "ssh_pipe", "ssh", "MB/s", 1))},
			rowMaker{"lossy link: `cp`", withSize(faster("warren", "scp", "scp", "MB/s", 1))}),
		labStep("terminals", rowMaker{"a device's memory with 200 open terminals", terminalMemory}),
		labStep("leaks", rowMaker{"left behind by 1,000 terminals", leftBehind}),
		firewallStep(),
	}, linkSteps()...)
}

// sessionBaselines names the versions of the baselines that are installed.
func sessionBaselines(ctx context.Context) (versions []string) {
	if version, err := baseline.SSHVersion(ctx); err == nil {
		versions = append(versions, version)
	}
	out, _ := exec.CommandContext(ctx, "rsync", "--version").Output()
	if words := strings.Fields(string(out)); len(words) > 2 {
		versions = append(versions, "rsync "+words[2])
	}
	return versions
}

// cells fills in a row, and reports whether the figures for it were there.
type cells func(figures) (row, bool)

type rowMaker struct {
	what  string
	cells cells
}

func labStep(name string, rows ...rowMaker) step {
	s := step{name: name, limit: 8 * time.Minute} // the scenario has a shorter limit of its own
	for _, one := range rows {
		s.rows = append(s.rows, one.what)
	}
	s.do = func(ctx context.Context, r *run, out *report) error {
		f, err := r.measures(ctx, "bench-"+name)
		for _, one := range rows {
			if got, ok := one.cells(f); ok {
				out.add(one.what, got.warren, got.baseline, got.target, got.verdict)
			}
		}
		return err
	}
	return s
}

// faster compares the medians of two rates.
func faster(ours, theirs, baselineName, unit string, target float64) cells {
	return func(f figures) (row, bool) {
		a := rates(f.list(ours))
		b := rates(f.list(theirs))
		got := ratio(a.median(), b.median())
		r := row{warren: a.in(unit), baseline: baselineName + ": " + b.in(unit), verdict: fmt.Sprintf("reported: %.2f", got)}
		if target != noTarget {
			r.target, r.verdict = fmt.Sprintf("at least %.1f of %s", target, baselineName), atLeast(got, target, "%.2f")
		}
		return r, len(a) > 0 && len(b) > 0
	}
}

// sooner compares two echoes at the quantile p.
func sooner(ours, theirs, baselineName string, p, target float64) cells {
	return func(f figures) (row, bool) {
		a := milliseconds(f.list(ours))
		b := milliseconds(f.list(theirs))
		got := ratio(a.at(p), b.at(p))
		r := row{warren: fmt.Sprintf("%s (%d keys)", short(a.at(p)), len(a)), baseline: baselineName + ": " + short(b.at(p)), verdict: fmt.Sprintf("reported: %.2f", got)}
		if target != noTarget {
			r.target, r.verdict = fmt.Sprintf("at most %.1f of %s", target, baselineName), atMost(got, target, "%.2f")
		}
		return r, len(a) > 0 && len(b) > 0
	}
}

func recordingCost(f figures) (row, bool) {
	const target = 1.1
	a := milliseconds(f.list("recorded_processor"))
	b := milliseconds(f.list("plain_processor"))
	return row{
		warren: short(a.at(0.5)), baseline: "unrecorded: " + short(b.at(0.5)),
		target: fmt.Sprintf("at most %.1f of unrecorded", target), verdict: atMost(ratio(a.at(0.5), b.at(0.5)), target, "%.2f"),
	}, len(a) > 0 && len(b) > 0
}

func linkByPing(f figures) (row, bool) {
	answers := milliseconds(f.list("ping"))
	lost, ok := f.number("pings_lost")
	share := 100 * ratio(lost, lost+float64(len(answers)))
	return row{warren: fmt.Sprintf("%s, %.1f %% of round trips lost", answers, share), baseline: "the same link", verdict: "reported"}, ok
}

func lossyEcho(f figures) (row, bool) {
	r, ok := sooner("warren", "ssh", "ssh", 0.95, noTarget)(f)
	r.target, r.verdict = "at most RTT + 60 ms", atMost(benchmesh.Quantile(f.list("warren"), 0.95)-benchmesh.Median(f.list("ping")), 60, "RTT + %.1f ms")
	return r, ok
}

// withSize adds what a rate over the lossy link depends on.
func withSize(rate cells) cells {
	return func(f figures) (row, bool) {
		r, ok := rate(f)
		size, _ := f.number("size_mb")
		r.verdict += fmt.Sprintf(" (%.1f MB, %s)", size, f.text("congestion_control"))
		return r, ok
	}
}

func terminalMemory(f figures) (row, bool) {
	node, _ := f.number("node_mb")
	holder, _ := f.number("holder_mb")
	each, ok := f.number("each_mb")
	return row{warren: fmt.Sprintf("node %.0f MB, holder %.0f MB", node, holder), target: "under 4 MB each", verdict: atMost(each, 4, "%.2f MB")}, ok
}

func leftBehind(f figures) (row, bool) {
	processes, _ := f.number("processes")
	descriptors, _ := f.number("descriptors")
	ptys, ok := f.number("ptys")
	r := row{warren: fmt.Sprintf("%.0f processes, %.0f descriptors, %.0f PTYs", processes, descriptors, ptys), target: "nothing", verdict: "met"}
	if processes+descriptors+ptys > 0 {
		r.verdict = "**missed**"
	}
	return r, ok
}
