//go:build linux

package main

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"warren/bench/baseline"
	"warren/internal/testing/linktest"
)

const (
	floodCommand = "base64 /dev/urandom\r"
	floodTime    = 3 * time.Second
	// printedPerMbit makes a print 2 MB at 10 Mbit/s.
	printedPerMbit = 200_000
)

// linkContest is warren, OpenSSH and mosh between the same two machines. The last two use no tunnel.
type linkContest struct {
	*runner

	shape     linktest.Case
	wire      *link
	t1, d1    *machine
	sshConfig string
	script    string
}

func benchLinks() []scenario {
	var all []scenario
	add := func(name string, shape linktest.Case, run func(*linkContest)) {
		all = append(all, scenario{
			id: "bench-link-" + name, about: "terminals beside ssh and mosh on a slow link: " + name, limit: 25 * time.Minute, bench: true,
			run: func(t *runner) { run(t.newLinkContest(shape)) },
		})
	}

	for _, shape := range linktest.Cases() {
		add(shape.Name, shape, func(c *linkContest) { c.measureClients("warren", "ssh", "mosh") })
	}

	bad := linktest.Case{Link: linktest.Bad()}
	add("cubic", bad, func(c *linkContest) {
		c.setCongestionControl("cubic")
		c.measureClients("warren", "ssh")
	})
	add("userspace", bad, func(c *linkContest) {
		c.useUserspaceTunnels()
		c.measureClients("warren", "ssh")
	})
	add("relayed", bad, func(c *linkContest) {
		c.useRelay()
		c.measureClients("warren", "ssh")
	})
	add("sharing", bad, (*linkContest).measureSharing)
	return all
}

func (t *runner) newLinkContest(shape linktest.Case) *linkContest {
	// The mesh is set up before the link turns bad.
	c := &linkContest{runner: t, shape: shape, wire: t.link(dsl()), script: filepath.Join(t.dir, "prompt")}
	c.t1, c.d1 = t.pair(c.wire.far)
	t.check(os.WriteFile(c.script, []byte(promptLoop), 0o600))

	dir := filepath.Join(t.dir, "ssh")
	t.check(os.Mkdir(dir, 0o700))
	ssh, err := baseline.NewSSH(t.ctx, dir, netip.MustParseAddrPort(c.d1.address+":22"), "root")
	t.check(err)
	t.spawn(c.d1.name, ssh.Server...)
	t.awaitListener(c.d1.name, 22)
	c.sshConfig = ssh.Config

	c.setCongestionControl("bbr")
	return c
}

// setCongestionControl applies to the device's new TCP connections outside the tunnel.
func (c *linkContest) setCongestionControl(name string) {
	c.ip("-n", c.d1.name, "route", "replace", c.t1.address, "dev", "eth0", "congctl", name)
}

func (c *linkContest) useUserspaceTunnels() {
	for _, m := range []*machine{c.t1, c.d1} {
		m.stop()
		m.up("--tun", "userspace")
	}
	c.t1.reaches(c.d1.name, verbTime, "directly", path.direct)
}

func (c *linkContest) useRelay() {
	c.d1.filter(fmt.Sprintf("ip saddr %s meta l4proto udp drop\nip daddr %[1]s meta l4proto udp drop", c.t1.address))
	c.t1.reaches(c.d1.name, verbTime, "through a relay", func(p path) bool { return !p.direct() })
}

func (c *linkContest) clientCommand(client string) *exec.Cmd {
	switch client {
	case "ssh":
		return c.program(c.t1.name, "ssh", "-F", c.sshConfig, "-tt", baseline.SSHDefault, "bash", c.script)
	case "mosh":
		return c.program(c.t1.name, "mosh", "--predict=never", "--ssh=ssh -F "+c.sshConfig, baseline.SSHDefault, "bash", c.script)
	default:
		return c.t1.command(c.ctx, "shell", "-t", c.d1.name, "--", "bash", c.script)
	}
}

// measureClients gives each client a new session in every round.
func (c *linkContest) measureClients(clients ...string) {
	samples := map[string][]float64{}
	for range c.reps {
		for _, i := range c.rand.Perm(len(clients)) {
			c.measureSession(clients[i], func(what string, ms float64) {
				name := clients[i] + "_" + what
				samples[name] = append(samples[name], ms)
			})
		}
	}

	for name, values := range samples {
		c.sample(name, values)
	}
}

func (c *linkContest) measureSession(client string, record func(what string, ms float64)) {
	file, text := c.textFile(int(c.shape.Mbit * printedPerMbit))
	c.wire.change(c.shape.InitialLink())

	began := time.Now()
	w := c.openWindow(c.clientCommand(client))
	record("prompt", milliseconds(time.Since(began)))

	// A falling rate falls during a flood, when the sender is at full speed.
	interruptFlood := func() {
		w.typeText(floodCommand)
		c.pause(floodTime)
		if c.shape.Falls {
			c.wire.change(c.shape.Link)
			c.pause(floodTime)
		}
		took, _ := w.timeToPrompt(ctrlC)
		record("interrupt", took)
	}
	if c.shape.Falls {
		interruptFlood()
	}

	took, shown := w.timeToPrompt("cat " + file + "\r")
	if shown < len(text) && client != "mosh" { // mosh skips output
		c.fail("%s showed %d of %d bytes", client, shown, len(text))
	}
	record("print", took)
	if !c.shape.Falls {
		interruptFlood()
	}

	w.timeToPrompt("clear\r")
	for end := time.Now().Add(time.Duration(c.scaled(12, 2)) * time.Second); time.Now().Before(end); {
		c.pause(time.Duration(20+c.rand.IntN(40)) * time.Millisecond)
		record("key", w.timeKey())
	}
	w.close()
}

// measureSharing starts TCP downloads beside a flooding terminal, and notes their share of the link.
func (c *linkContest) measureSharing() {
	c.iperfServers(c.d1.name)
	lossless := c.shape.Link
	lossless.Loss = 0

	download := func(shape linktest.Link, congestionControl string) func() float64 {
		return func() float64 {
			c.wire.change(shape)
			c.setCongestionControl(congestionControl)
			w := c.openWindow(c.clientCommand("warren"))
			w.typeText(floodCommand)
			c.pause(floodTime)

			mbit := c.iperf(c.t1.name, c.d1.address, c.scaled(20, 10), "--reverse")
			w.timeToPrompt(ctrlC)
			w.close()
			return mbit / shape.Mbit
		}
	}
	c.alternate((c.reps+1)/2, tools{
		"bbr":       download(lossless, "bbr"),
		"cubic":     download(lossless, "cubic"),
		"bbr_lossy": download(c.shape.Link, "bbr"),
	})
}
