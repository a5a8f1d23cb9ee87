//go:build linux

package main

import (
	"fmt"
	"time"

	"warren/bench/baseline"
)

// benchForward measures one TCP stream, in Mbit/s.
func benchForward() scenario {
	return scenario{
		id: "bench-forward", about: "iperf3 through a forward beside the overlay itself and ssh -L", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet())
			c.checkForward()
			t.iperfServers(c.d1.name, wgB)
			c.t1.forward("d1", loopback, iperfPort)
			t.check(c.ssh("-N", "-L", fmt.Sprintf("%d:%s:%[1]d", iperfPort, loopback), baseline.SSHDefault).Start())
			t.awaitListener(wgA, iperfPort)
			stream := func(from, to string) func() float64 {
				return func() float64 { return t.iperf(from, to, t.scaled(2, 1)) }
			}
			t.alternate(t.reps, tools{
				"warren": stream(c.t1.name, loopback), "overlay": stream(c.t1.name, c.d1.overlayIPv4()), "ssh": stream(wgA, loopback),
			})
		},
	}
}

// checkForward compares what a forward carries at full speed, which iperf3 does not.
func (c *contest) checkForward() {
	const port = 7001
	_, text := c.textFile(c.scaled(50*mb, 2*mb))
	c.serve(c.d1.name, port, "cat")
	c.t1.forward("d1", loopback, port)
	conn, err := c.dial(c.t1.name, loopback, port)
	c.check(err)
	defer conn.Close()
	c.check(conn.SetDeadline(time.Now().Add(verbTime)))
	go func() { _, _ = conn.Write(text) }() // what is not written is missed below
	c.receive(conn, text)
}
