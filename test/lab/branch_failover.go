//go:build linux

package main

import (
	"fmt"
	"time"
)

// redundantSite has two gateways, each with an uplink of its own.
type redundantSite struct {
	*company

	first   *machine
	cable   lanCable // the first gateway's
	web     *host
	virtual string // the host's address
	loads   int
}

// The gateways' addresses in the LAN, which the host sees as its clients'.
const firstGateway, secondGateway = "192.168.1.2", "192.168.1.3"

func (t *runner) redundantSite() *redundantSite {
	s := &redundantSite{company: t.company()}
	paris := s.branch("paris")
	s.first, s.cable = paris.dualHomedGateway("gw1", t.router("fibre", PortRestricted).lan)
	second, _ := paris.dualHomedGateway("gw2", t.router("mobile", PortRestricted).lan)
	s.first.up()
	second.up()
	s.web = paris.host("web", 10).services()
	s.virtual = paris.route(branchLAN, "--probe", s.web.address).at(s.web.address)
	s.grant(packets("laptop", "paris-lan", "*"))
	return s
}

// awaitFirst waits until the first gateway serves, and tells how long that took.
func (s *redundantSite) awaitFirst() time.Duration {
	return s.t.until(time.Minute, "the first gateway serves", func() bool {
		s.t.pause(200 * time.Millisecond)
		return s.laptop.fetch(httpURL(s.virtual, 80)+"/from") == firstGateway
	})
}

// reset restarts the laptop, which would otherwise wait twice as long after each
// fault before it returns to the first gateway.
func (s *redundantSite) reset() *redundantSite {
	s.laptop.stop()
	s.t.until(verbTime, "the first gateway is ready", func() bool { return s.c1.site("paris").Gateways[0].State == "ready" })
	s.laptop.up()
	for _, gateway := range []string{"gw1", "gw2"} {
		s.laptop.reaches(gateway, verbTime, "directly", path.direct)
	}
	s.awaitFirst()
	return s
}

// failOver breaks the first gateway under load, and tells how long it takes
// until the host accepts a new connection.
func (s *redundantSite) failOver(fault func()) time.Duration {
	t, from := s.t, httpURL(s.virtual, 80)+"/from"
	s.loads++ // the previous server still waits for its client
	port := fmt.Sprint(iperfPort + s.loads)
	t.spawn(s.web.name, "iperf3", "-s", "-1", "-p", port)
	t.awaitListener(s.web.name, iperfPort+s.loads)
	load := t.program(s.laptop.name, "iperf3", "-c", s.virtual, "-p", port, "-t", "0")
	t.check(load.Start())
	flow := s.laptop.dialUDP("", s.virtual, echoPort)
	defer flow.Close()
	t.until(verbTime, "UDP is echoed", func() bool { return echoed(flow, 100) })
	t.pause(time.Duration(1000+t.rand.IntN(1000)) * time.Millisecond) // at any phase of the probes
	if got := s.laptop.fetch(from); got == secondGateway {
		t.fail("load alone made the laptop leave the first gateway")
	}

	began := time.Now()
	fault()
	t.until(time.Minute, "the host is reached again", func() bool { return s.laptop.connects(s.virtual) })
	took := time.Since(began)
	t.check(load.Process.Kill())
	_ = load.Wait()
	s.laptop.fetches(from, secondGateway)
	t.until(verbTime, "the UDP flow goes on", func() bool { return echoed(flow, 100) })
	return took
}

func (s *redundantSite) killed() time.Duration {
	took := s.failOver(s.first.crash)
	s.first.up()
	return took
}

func (s *redundantSite) unplugged() time.Duration {
	took := s.failOver(s.cable.pull)
	s.cable.plugIn()
	return took
}

// isolated leaves the gateway its carrier, so that only its probes can tell.
func (s *redundantSite) isolated() time.Duration {
	port := []string{"-n", s.cable.branch.name, "link", "set", s.cable.port}
	took := s.failOver(func() { s.t.ip(append(port, "nomaster")...) })
	s.t.ip(append(port, "master", "lan")...)
	return took
}

func branchFailover() scenario {
	return scenario{
		id: "branch-failover", about: "one of two gateways is killed or loses its LAN under load, also without a controller", limit: 8 * time.Minute,
		run: func(t *runner) {
			const limit = 5 * time.Second
			s := t.redundantSite()
			s.awaitFirst()
			t.bar("killed", s.killed(), limit)
			t.bar("unplugged", s.reset().unplugged(), limit)
			t.bar("isolated", s.reset().isolated(), limit)
			s.reset().c1.crash()
			t.bar("unplugged_without_controller", s.unplugged(), limit)
			t.figure("fail_back", s.awaitFirst())
			t.bar("killed_without_controller", s.killed(), limit)
		},
	}
}
