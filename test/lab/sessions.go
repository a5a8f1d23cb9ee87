//go:build linux

package main

import (
	"time"

	"warren/internal/testing/linktest"
)

const counterPort = 7000

// work opens a terminal on a device and forwards counterPort to a counter there.
func (m *machine) work(on *machine) (terminal *shell) {
	m.t.serve(on.name, counterPort, counter)
	m.forward(on.name, loopback, counterPort)
	return m.openTerminal(on.name, 0)
}

// dsl is slow enough for a copy to be caught half-way.
func dsl() linktest.Link { return linktest.Link{RoundTrip: 20 * time.Millisecond, Mbit: 20} }

// sessionsMove gives one end or the other a new address again and again, with
// input on its way each time.
func sessionsMove() scenario {
	return scenario{
		id: "sessions-move", about: "a terminal, ssh, a forward and a copy while the network moves 50 times", limit: 15 * time.Minute,
		run: func(t *runner) {
			link := t.link(dsl())
			t1, d1 := t.pair(link.far)
			routers := []*router{t.router("office", PortRestricted), t.router("home", PortRestricted), t.router("cafe", Symmetric)}
			terminal := t1.work(d1)
			forwarded := t1.openForwarded(counterPort)
			ssh := t1.openSSH("d1")
			copying := t1.upload("d1", 20*mb).past(link, mb)
			var took []float64
			for range t.scaled(50, 6) {
				t.pause(time.Duration(200+t.rand.IntN(600)) * time.Millisecond)
				if copying.ended() {
					copying.finish()
					copying = t1.upload("d1", 20*mb).past(link, mb)
				}
				terminal.send(20)
				forwarded.send(20)
				ssh.send(20)
				if t.rand.IntN(2) == 0 {
					t1.move(link.far)
				} else {
					d1.move(routers[t.rand.IntN(len(routers))].lan)
				}
				took = append(took, milliseconds(terminal.echoes(verbTime)+forwarded.echoes(verbTime)))
				ssh.echoes(verbTime)
			}
			t.sample("echo_after_moving_ms", took)
			copying.finish()
			terminal.close()
			forwarded.close()
			ssh.close()
		},
	}
}

// sessionsOutage lasts longer than the 15 s after which a session is lost.
func sessionsOutage() scenario {
	return scenario{
		id: "sessions-outage", about: "a terminal, ssh, a forward and a copy go on after 25 s without a network", limit: 3 * time.Minute,
		run: func(t *runner) {
			link := t.link(dsl())
			t1, d1 := t.pair(link.far)
			terminal := t1.work(d1)
			ssh := t1.openSSH("d1")
			t1.outlasts("outage", link, terminal, d1.silence, func() {
				ssh.send(20)
				t.pause(25 * time.Second)
				d1.cutOff()
			})
			terminal.close()
			ssh.echoes(verbTime)
			ssh.close()
		},
	}
}

func sessionsKilled() scenario {
	return scenario{
		id: "sessions-killed", about: "a terminal, a forward and a copy go on after SIGKILL to either node, and to both", limit: 5 * time.Minute,
		run: func(t *runner) {
			link := t.link(dsl())
			t1, d1 := t.pair(link.far)
			terminal := t1.work(d1)
			t1.outlasts("device", link, terminal, d1.crash, func() { d1.up() })
			t1.outlasts("technician", link, terminal, t1.crash, func() { t1.up() })
			t1.outlasts("both", link, terminal, func() {
				t1.crash()
				d1.crash()
			}, func() {
				t1.up()
				d1.up()
			})
			terminal.close()
		},
	}
}

// outlasts interrupts the work on d1 two thirds into a copy. What is typed
// before and meanwhile arrives once, the forward takes connections again, and
// the copy does not start over.
func (m *machine) outlasts(name string, link *link, terminal *shell, interrupt, restore func()) {
	const size = 20 * mb
	t, before := m.t, link.sent.Load()
	sent := func() float64 { return float64(link.sent.Load()-before) / size } // headers add a tenth
	copying := m.upload("d1", size).past(link, size*3/4)
	terminal.send(20)
	interrupt()
	terminal.send(20)
	restore()
	restored := time.Now()
	t.bar(name+"_terminal_back", terminal.echoes(time.Minute), 20*time.Second)
	t.until(verbTime, "the forward works again", func() bool { return m.counts(loopback, counterPort) })
	t.figure(name+"_forward_back", time.Since(restored))
	copying.finish()
	t.figure(name+"_sent_percent", int(100*sent()))
	if sent() > 1.6 {
		t.fail("the copy did not resume: %.1f times the file was sent", sent())
	}
}

func sessionsLossy() scenario {
	return scenario{
		id: "sessions-lossy", about: "a terminal, ssh and a forward answer beside a copy at 1 Mbit/s, 300 ms and 5 % loss", limit: 4 * time.Minute,
		run: func(t *runner) {
			t1, d1 := t.pair(t.link(linktest.Link{RoundTrip: 300 * time.Millisecond, Loss: 0.05, Mbit: 1}).far)
			terminal := t1.work(d1)
			forwarded := t1.openForwarded(counterPort)
			ssh := t1.openSSH("d1")
			copying := t1.upload("d1", 2*mb)
			var worst time.Duration
			for !copying.ended() {
				worst = max(worst, terminal.echoes(verbTime), forwarded.echoes(verbTime), ssh.echoes(verbTime))
			}
			copying.finish()
			t.bar("worst_echo", worst, 10*time.Second)
			terminal.close()
			forwarded.close()
			ssh.close()
		},
	}
}
