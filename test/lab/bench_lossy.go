//go:build linux

package main

import (
	"strings"
	"time"

	"warren/bench/baseline"
	"warren/internal/testing/linktest"
)

// lossyContest has both clients behind the same link, with a round trip of 100 ms.
func (t *runner) lossyContest() *contest {
	return t.contest(t.link(linktest.Link{RoundTrip: 100 * time.Millisecond, Loss: 0.01, Mbit: 100}).far)
}

func benchLossyKeys() scenario {
	return scenario{
		id: "bench-lossy-keys", about: "keystrokes with 100 ms delay and 1 % loss", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.lossyContest()
			sent := t.scaled(600, 200)
			answers := t.pings(c.t1.name, c.d1.address, sent)
			t.sample("ping", answers)
			t.figure("pings_lost", sent-len(answers))
			t.alternate(t.scaled(200, 30), c.typists())
		},
	}
}

func benchLossyBulk() scenario {
	return scenario{
		id: "bench-lossy-bulk", about: "a copy and a command's output with 100 ms delay and 1 % loss", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.lossyContest().copies()
			defer c.remove()
			// What TCP makes of this link depends so much on the kernel's
			// congestion control that no fixed size fits all machines.
			t.iperfServers(wgB)
			size := int(t.iperf(wgA, wgAddrB, 3)*mb/8) * t.scaled(3, 1)
			t.figure("size_mb", float64(size)/mb)
			t.figure("congestion_control", strings.TrimSpace(t.in(wgA, "sysctl", "-n", "net.ipv4.tcp_congestion_control")))
			c.add("data", size)
			rounds := (t.reps + 1) / 2
			t.alternate(rounds, c.pipes(t.textFile(size)))
			t.alternate(rounds, tools{"warren": c.cp(), "scp": c.scp(baseline.SSHDefault)})
		},
	}
}
