//go:build linux

package main

import (
	"fmt"
	"net"
	"strings"
	"time"
)

// forwardToLAN reaches a host that runs no warren and that only the device sees.
func forwardToLAN() scenario {
	return scenario{
		id: "forward-lan", about: "a forward to a host in the device's LAN, within the ports of the grant", limit: 2 * time.Minute,
		run: func(t *runner) {
			const granted, other = 631, 9100
			c1 := t.found("c1")
			office := t.router("office", PortRestricted)
			t.enrol(c1, "d1", office.lan).up()
			printer := t.machine("printer", office.lan)
			for _, port := range []int{granted, other} {
				t.serve(printer.name, port, counter)
				c1.forward("d1", printer.address, port)
				c1.openForwarded(port).close()
			}
			t.say("a grant without ip reaches both ports")
			live := c1.openForwarded(other)

			c1.applyPolicy(fmt.Sprintf(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["forward"], "ip": ["tcp:%d"]}]}`, granted))
			if line, open := live.next(verbTime); open {
				t.fail("the connection that is no longer allowed said %q", line)
			}
			if c1.counts(loopback, other) {
				t.fail("port %d is still forwarded", other)
			}
			if _, err := c1.try("forward", "d1", fmt.Sprintf("8000:%s:%d", printer.address, other)); exitCode(err) != 3 {
				t.fail("a new forward to port %d is not denied: %v", other, err)
			}
			c1.openForwarded(granted).close()
			t.say("a grant with ip reaches its port only")
		},
	}
}

func forwardUDP() scenario {
	return scenario{
		id: "forward-udp", about: "UDP forwards in both directions, within the ports of the grant", limit: 2 * time.Minute,
		run: func(t *runner) {
			const served, forwarded = 5300, 5301
			c1 := t.found("c1")
			office := t.router("office", PortRestricted)
			c1.applyPolicy(fmt.Sprintf(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["forward"], "ip": ["udp:%d-%d"]}]}`, served, forwarded))
			t.enrol(c1, "d1", office.lan).up()
			resolver := t.machine("resolver", office.lan)
			t.echoUDP(resolver.name, served)
			t.echoUDP(c1.name, served)
			c1.reaches("d1", readyTime, "directly", path.direct)

			c1.must("forward", "d1", fmt.Sprintf("%d:%s:%d/udp", forwarded, resolver.address, served), "--keep")
			c1.must("forward", "d1", "--remote", fmt.Sprintf("%d:localhost:%d/udp", forwarded, served), "--keep")
			t.answersUDP(c1.name, forwarded, resolver.name)
			t.answersUDP("d1", forwarded, c1.name)
			for _, spec := range []string{fmt.Sprintf("0:%s:53/udp", resolver.address), fmt.Sprintf("0:%s:%d", resolver.address, served)} {
				if _, err := c1.try("forward", "d1", spec); exitCode(err) != 3 {
					t.fail("the forward %s is not denied: %v", spec, err)
				}
			}
		},
	}
}

// echoUDP answers each datagram with the namespace's name and that datagram, until
// the scenario's process ends.
func (t *runner) echoUDP(ns string, port int) {
	socket, err := inNamespace(ns, func() (*net.UDPConn, error) { return net.ListenUDP("udp", &net.UDPAddr{Port: port}) })
	t.check(err)
	go func() {
		for buffer := make([]byte, 1<<16); ; {
			n, from, err := socket.ReadFromUDP(buffer)
			if err != nil {
				return
			}
			_, _ = socket.WriteToUDP(append([]byte(ns), buffer[:n]...), from) // the asker notices
		}
	}()
}

// answersUDP checks that datagrams to a local port come back whole from an echoUDP.
func (t *runner) answersUDP(ns string, port int, by string) {
	conn, err := inNamespace(ns, func() (*net.UDPConn, error) {
		return net.DialUDP("udp", nil, &net.UDPAddr{IP: net.ParseIP(loopback), Port: port})
	})
	t.check(err)
	defer conn.Close()
	t.check(conn.SetDeadline(time.Now().Add(verbTime)))
	buffer := make([]byte, 1<<16)
	for _, size := range []int{1, 0, 1400, 9000} {
		sent := strings.Repeat("x", size)
		_, err := conn.Write([]byte(sent))
		t.check(err)
		if n, err := conn.Read(buffer); err != nil || string(buffer[:n]) != by+sent {
			t.fail("%s sent %d bytes and got %d: %.20q, %v", ns, size, n, buffer[:n], err)
		}
	}
}

func lastingForward() scenario {
	return scenario{
		id: "forward-lasting", about: "a lasting forward is back after both nodes restart without a controller", limit: 2 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			t1 := t.technician(c1, "t1", t.internet())
			d1 := t.enrol(c1, "d1", t.internet())
			t1.up()
			d1.up()
			t1.reaches("d1", readyTime, "directly", path.direct)
			t.serve(d1.name, counterPort, counter)
			t1.must("forward", "d1", fmt.Sprintf("%d:localhost:%[1]d", counterPort), "--keep")
			t1.openForwarded(counterPort).close()

			d1.stop()
			t1.crash()
			c1.crash()
			t1.up()
			t.pause(3 * time.Second) // it finds the device down at first
			d1.up()
			back := t.until(time.Minute, "the forward works again", func() bool { return t1.counts(loopback, counterPort) })
			t.bar("forward_back", back, 20*time.Second)
		},
	}
}
