//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// addedClient is what gateway clients add prints.
type addedClient struct {
	Address, Config string
	Addresses       []string
	Warnings        []string
}

func (c *company) addClient(name string, flags ...string) addedClient {
	return want[addedClient](c.laptop, append([]string{"gateway", "clients", "add", name}, flags...)...)
}

// wgQuick brings a configuration up in a namespace, as an interface of the same name.
func (t *runner) wgQuick(ns, config string) {
	path := filepath.Join(t.dir, ns+".conf")
	t.check(os.WriteFile(path, []byte(config), 0o600))
	t.check(os.WriteFile(filepath.Join(filepath.Dir(hostsFile(ns)), "resolv.conf"), nil, 0o644))
	t.check(os.WriteFile("/etc/resolv.conf", nil, 0o644)) // its mount point, in the scenario's own /etc
	// The function stands in for resolvconf, and writes the namespace's own file.
	t.in(ns, "bash", "-c", `resolvconf() { [ "$1" != -a ] || cat >/etc/resolv.conf; }; export -f resolvconf; wg-quick up "$0"`, path)
}

func phoneThroughKernel() scenario {
	return scenario{
		id: "phone", about: "a phone with wg-quick reaches a member and two branches, until it expires or is revoked", limit: 4 * time.Minute,
		run: func(t *runner) { t.phoneScenario(func(*machine) {}) },
	}
}

func phoneThroughUserspace() scenario {
	return scenario{
		id: "phone-userspace", about: "the same through a gateway without root", limit: 4 * time.Minute,
		run: func(t *runner) { t.phoneScenario((*machine).dropRoot) },
	}
}

func (t *runner) phoneScenario(prepare func(gateway *machine)) {
	c := t.company()
	paris := c.branch("paris")
	lyon := c.branch("lyon")
	gateway, _ := paris.dualHomedGateway("gw1", t.internet())
	prepare(gateway)
	gateway.up()
	lyon.gateway("gw2").up()
	near := paris.host("paris-web", 10).nginx()
	far := lyon.host("lyon-web", 10).nginx()
	(&host{machine: c.c1}).nginx()
	nearAt := paris.route(branchLAN).at(near.address)

	phone := t.machine("phone", c.cafe.lan)
	added := c.addClient("phone", "--gateway", "gw1", "--tag", "phones", "--dns")
	t.wgQuick(phone.name, added.Config)
	t.in(phone.name, "ping", "-c", "1", "-W", "4", gateway.overlayIPv4()) // before a second handshake
	farAt := lyon.route(branchLAN).at(far.address)                        // after the configuration was issued
	targets := map[string]string{
		nearAt: near.name, farAt: far.name, lyon.adopt("web", far): far.name, lyon.route(branchLAN6).at(far.address6): far.name,
		c.c1.overlayIPv4(): "c1", "c1.lab.internal": "c1",
	}
	closed := func(port int, why string) {
		for _, at := range []string{nearAt, farAt, c.c1.overlayIPv4()} {
			phone.cannotFetch(httpURL(at, port), why)
		}
	}
	c.settle()
	closed(80, "without a grant")
	c.grant(`{"src": ["tag:phones"], "dst": ["c1", "paris-lan", "lyon-lan"], "ip": ["tcp:80", "udp:7"]}`)
	for at, name := range targets {
		phone.fetches(httpURL(at, 80), name)
	}
	phone.fetches(httpURL(c.c1.overlayIPv4(), 80)+"/from", added.Address)
	for at, server := range map[string]*machine{nearAt: near.machine, farAt: far.machine, c.c1.overlayIPv4(): c.c1} {
		server.echoServer()
		flow := phone.dialUDP("", at, echoPort)
		for _, size := range []int{100, 3000} {
			t.until(10*time.Second, fmt.Sprintf("%s echoes %d bytes of UDP", server.name, size), func() bool { return echoed(flow, size) })
		}
	}
	closed(8080, "on another port")
	t.say("the phone reaches what the policy grants, by address and by name")
	t.say("%s", strings.TrimSpace(c.laptop.must("ping", "phone")))
	gateway.must("ping", "phone")
	t.until(readyTime, "the phone is shown online", func() bool { return want[struct{ Online bool }](c.laptop, "device", "phone").Online })

	works := func(when string) {
		t.until(time.Minute, "the phone works "+when, func() bool { return strings.Contains(phone.fetch(httpURL(nearAt, 80)), near.name) })
		t.say("it works %s", when)
	}
	phone.move(t.internet())
	works("on another network")
	c.laptop.must("gateway", "clients", "set", "phone", "--expires", "3s")
	c.settle()
	t.pause(3 * time.Second)
	closed(80, "after its expiry")
	c.laptop.must("gateway", "clients", "set", "phone", "--expires", "1d")
	gateway.crash()
	gateway.up()
	works("after an extension and a crash of the gateway")
	c.laptop.must("gateway", "clients", "remove", "phone", "--yes")
	c.settle()
	closed(80, "after its revocation")
}

func routerAsClient() scenario {
	return scenario{
		id: "client-router", about: "a router masquerades its LAN into the tunnel, and a tablet uses the exit, of a gateway behind NAT", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			gateway := paris.gateway("gw1")
			gateway.up()
			web := paris.host("paris-web", 10).nginx()
			paris.route(branchLAN)
			c.laptop.must("gateway", "exit", "enable", "--site", "paris", "--yes")
			added := c.addClient("shop")
			if !slices.ContainsFunc(added.Warnings, func(w string) bool { return strings.Contains(w, "forward UDP port 51820") }) {
				t.fail("nothing says to forward the port: %q", added.Warnings)
			}
			paris.rules("ct status dnat accept")
			t.nft(paris.name, "table ip clients { chain pre { type nat hook prerouting priority -101; udp dport 51820 dnat to "+gateway.address+"; }; }")

			shop := t.router("shop", PortRestricted)
			till := t.machine("till", shop.lan)
			tablet := t.machine("tablet", c.cafe.lan)
			t.wgQuick(shop.name, added.Config)
			t.wgQuick(tablet.name, c.addClient("tablet", "--exit").Config)
			c.grant(packets("shop", "paris-lan", "tcp:80"), packets("tablet", "paris-exit", "*"), packets("tablet", "shop", "icmp"))
			t.in(shop.name, "curl", "-fsS", "--max-time", "20", httpURL(web.address, 80))
			till.cannotFetch(httpURL(web.address, 80), "under its own address")
			t.nft(shop.name, `add rule inet filter input iifname "shop" accept`)
			t.nft(shop.name, `table ip clients { chain post { type nat hook postrouting priority 100; oifname "shop" masquerade; }; }`)
			till.fetches(httpURL(web.address, 80), web.name)
			t.say("the till reaches the branch under the router's address only")

			for _, address := range added.Addresses {
				t.in(tablet.name, "ping", "-c", "1", "-w", "10", address)
			}
			public := (&host{machine: c.c1}).nginx()
			from := httpURL(public.address, 80) + "/from"
			tablet.fetches(from, t.in(web.name, "curl", "-fsS", from))
			tablet.cannotFetch(httpURL(web.address, 80), "with a grant on the exit alone")
			t.say("the tablet reaches the other client, and the internet from the branch's address")
		},
	}
}
