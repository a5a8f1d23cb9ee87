//go:build linux

package main

import (
	"net/netip"
	"strings"
	"time"
)

// sharedRange puts a customer's networks into the mesh's own IPv4 range.
func sharedRange() scenario {
	return scenario{
		id: "shared-range", about: "a customer's network in the mesh's IPv4 range stays reachable", limit: 3 * time.Minute,
		run: func(t *runner) {
			const port = 631
			c1 := t.found("c1")
			office := t.router("office", PortRestricted)
			pc := t.enrol(c1, "pc", office.lan)
			pc.up()
			admin := t.technician(c1, "admin", office.lan)
			admin.up()
			c1.awaitShell(pc)
			admin.awaitShell(pc)
			unused := unusedNetwork(c1, pc, admin)

			server := unused + "5"
			t.ip("-n", office.name, "addr", "add", server, "dev", "lo")
			t.serve(office.name, port, counter)
			if !pc.counts(server, port) {
				t.fail("pc does not reach %s by its default route", server)
			}
			c1.forward(pc.name, server, port)
			c1.openForwarded(port).close()
			t.say("pc's programs and forwards reach %s", server)

			peer := c1.overlayIPv4()
			pc.awaitRoute(peer, "warren0")
			local := netip.MustParsePrefix(peer + "/24").Masked().String()
			t.ip("-n", pc.name, "route", "add", local, "dev", "eth0")
			pc.awaitRoute(peer, "eth0")
			c1.awaitShell(pc)
			t.ip("-n", pc.name, "route", "del", local)
			pc.awaitRoute(peer, "warren0")
			t.say("a local network wins over a peer's address while it is there")

			branch := t.routerOf("branch", Symmetric, unused)
			for _, m := range []*machine{c1, pc, admin} {
				m.stop()
			}
			for _, m := range []*machine{pc, admin} {
				m.move(branch.lan)
				m.up()
			}
			admin.reaches(pc.name, time.Minute, "in that network without a controller", path.direct)
			admin.awaitShell(pc)
		},
	}
}

// unusedNetwork is the beginning, such as "10.87.5.", of a /24 in the mesh's range that holds no member.
func unusedNetwork(members ...*machine) string {
	var address [4]byte
	used := map[byte]bool{}
	for _, m := range members {
		address = netip.MustParseAddr(m.overlayIPv4()).As4()
		used[address[2]] = true
	}

	for used[address[2]] {
		address[2]++
	}
	address[3] = 0
	return strings.TrimSuffix(netip.AddrFrom4(address).String(), "0")
}

func (m *machine) awaitRoute(address, device string) {
	m.t.until(readyTime, m.name+" routes "+address+" to "+device, func() bool {
		return strings.Contains(m.t.ip("-n", m.name, "route", "get", address), " dev "+device+" ")
	})
}
