package main

import (
	"fmt"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/testing/linktest"
)

// linkTargets are ratios to ssh's time, or noTarget.
type linkTargets struct{ print, interrupt, prompt float64 }

// linkSteps measure terminals on slow links.
func linkSteps() []step {
	steps := []step{
		linkStep("bad", "bad link", linkTargets{print: 1.5, interrupt: 0.6, prompt: 0.55}, badLinkEcho),
		linkStep("lossless", "without loss", linkTargets{print: 1.25}, besideSSH("key", 0.99, noTarget)),
	}
	for _, other := range [][2]string{
		{"thin", "1 Mbit/s"},
		{"far", "600 ms"},
		{"falling", "falling rate"},
		{"cubic", "ssh with CUBIC"},
		{"userspace", "userspace tunnels"},
		{"relayed", "relayed"},
	} {
		steps = append(steps, linkStep(other[0], other[1], linkTargets{}, besideSSH("key", 0.99, noTarget)))
	}

	return append(steps, labStep("link-sharing",
		rowMaker{"bad link: the share of a download with BBR beside a flood", downloadShare("bbr_lossy")},
		rowMaker{"without loss: the share of a download with BBR", downloadShare("bbr")},
		rowMaker{"without loss: the share of a download with CUBIC", downloadShare("cubic")}))
}

func linkStep(name, title string, targets linkTargets, echo cells) step {
	s := labStep("link-"+name,
		rowMaker{title + ": print", besideSSH("print", 0.5, targets.print)},
		rowMaker{title + ": Ctrl-C in a flood", besideSSH("interrupt", 0.5, targets.interrupt)},
		rowMaker{title + ": a key's echo, p99", echo},
		rowMaker{title + ": to the prompt", besideSSH("prompt", 0.5, targets.prompt)})
	s.limit = 30 * time.Minute
	return s
}

// besideSSH compares a time with ssh's at the quantile p, and adds mosh's if it was measured.
func besideSSH(what string, p, target float64) cells {
	return func(f figures) (row, bool) {
		ours := milliseconds(f.list("warren_" + what))
		ssh := milliseconds(f.list("ssh_" + what))
		got := ratio(ours.at(p), ssh.at(p))

		r := row{warren: short(ours.at(p)), baseline: "ssh: " + short(ssh.at(p)), verdict: fmt.Sprintf("reported: %.2f", got)}
		if mosh := milliseconds(f.list("mosh_" + what)); len(mosh) > 0 {
			r.baseline += "; mosh: " + short(mosh.at(p))
		}
		if target != noTarget {
			r.target = fmt.Sprintf("at most %g of ssh", target)
			r.verdict = atMost(got, target, "%.2f")
		}
		return r, len(ours) > 0 && len(ssh) > 0
	}
}

func badLinkEcho(f figures) (row, bool) {
	r, ok := besideSSH("key", 0.99, noTarget)(f)
	aboveRoundTrip := func(client string) float64 {
		return benchmesh.Quantile(f.list(client+"_key"), 0.99) - float64(linktest.Bad().RoundTrip.Milliseconds())
	}

	r.target = "at most RTT + 60 ms, ahead of both"
	r.verdict = atMost(aboveRoundTrip("warren"), min(60, aboveRoundTrip("ssh"), aboveRoundTrip("mosh")), "RTT + %.0f ms")
	return r, ok
}

func downloadShare(name string) cells {
	return func(f figures) (row, bool) {
		share := benchmesh.Median(f.list(name))
		r := row{warren: fmt.Sprintf("%.0f %% of the link", 100*share), target: "at least a third", verdict: atLeast(share, 1.0/3, "%.2f")}
		return r, len(f.list(name)) > 0
	}
}
