//go:build linux

package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// exitThroughGateway asks a web server on the internet whose address it sees.
func exitThroughGateway() scenario {
	return scenario{
		id: "exit", about: "a laptop reaches the internet through a branch, and never around it", limit: 4 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			laptop, gw := c.laptop, c.branch("paris").gateway("gw")
			gw.up()
			web := &host{machine: t.machine("web", t.internet())}
			t.check(os.MkdirAll(web.state(), 0o700))
			url := httpURL(web.nginx().address, 80) + "/from"
			publicAddress := func(m *machine) (seen string) {
				t.until(verbTime, m.name+" is online", func() bool {
					seen = m.fetch(url)
					return seen != ""
				})
				return seen
			}
			cafe := publicAddress(laptop)
			paris := publicAddress(gw)
			t.until(verbTime, "the site's uplink is shown as "+paris, func() bool { return c.c1.site("paris").Gateways[0].PublicAddress == paris })
			rules := t.in(laptop.name, "ip", "rule")

			t.in(laptop.name, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
			t.serve(laptop.name, 22, "cat")
			t.nft(c.cafe.name, `add chain ip nat pre { type nat hook prerouting priority dstnat; }
				add rule ip nat pre tcp dport 22 dnat to `+laptop.address+`
				add rule ip nat pre udp dport 7 dnat to `+laptop.address+`
				insert rule inet filter forward ct status dnat accept`)
			earlier := t.echoing(web.name, cafe, 22)

			c.c1.must("gateway", "exit", "enable", "--site", "paris")
			c.grant(packets("laptop", "paris-exit", "*"))
			laptop.fetches(url, cafe)
			laptop.must("gateway", "exit", "use", "paris")
			laptop.fetches(url, paris)
			earlier()
			t.echoing(web.name, cafe, 22)
			laptop.echoServer()
			flow := web.dialUDP("", cafe, echoPort)
			t.until(verbTime, "the laptop's UDP server answers from the address that was asked", func() bool { return echoed(flow, 100) })
			t.in(laptop.name, "ping", "-c1", c.cafe.lan.gateway)
			t.say("the local network and connections from outside, old and new, keep their way")

			laptop.crash()
			laptop.fetches(url, cafe)
			t.until(verbTime, "the laptop's nftables table has gone", func() bool { return t.in(laptop.name, "nft", "list", "tables") == "" })
			c.cafe.blockUDP()
			laptop.up()
			laptop.fetches(url, paris)

			gw.crash()
			laptop.cannotFetch(url, "while the exit is dead")
			c.grant() // arrives only if the way to the controller is open
			gw.up()
			laptop.cannotFetch(url, "after the grant is withdrawn")
			if status := laptop.must("status", "--json"); !strings.Contains(status, "exit-unusable") {
				t.fail("status does not explain it: %s", status)
			}
			laptop.must("gateway", "exit", "off")
			laptop.fetches(url, cafe)
			laptop.stop()
			laptop.up()
			if now := t.in(laptop.name, "ip", "rule"); now != rules {
				t.fail("rules are left:\n%s", now)
			}

			gw.crash()
			gw.up()
			gw.stop()
			if left := gw.forwarding(); left != "" {
				t.fail("the gateway has left behind:\n%s", left)
			}
		},
	}
}

// exitPastLAN has a branch whose hosts have public IPv6 addresses, which its router's
// firewall protects. The router also stands for a server on the IPv6 internet.
func exitPastLAN(mode string) scenario {
	return scenario{
		id: "exit-" + mode, about: "an exit in " + mode + " mode leads to the internet in both families, and not into its LAN", limit: 3 * time.Minute,
		run: func(t *runner) {
			const public, far = "2001:db8:1::", "2001:db8:9::1"
			c := t.company()
			paris := c.branch("paris")
			laptop := c.laptop
			gw := paris.gateway("gw")
			nas := paris.host("nas", 10).nginx()
			t.ip("-n", paris.name, "addr", "add", public+"1/64", "dev", "lan", "nodad")
			t.ip("-n", gw.name, "addr", "add", public+"2/64", "dev", "eth0", "nodad")
			t.ip("-n", nas.name, "addr", "add", public+"10/64", "dev", "eth0", "nodad")
			t.ip("-n", paris.name, "addr", "add", far, "dev", "lo")
			server := &host{machine: &machine{t: t, name: paris.name}}
			t.check(os.Mkdir(server.state(), 0o700))
			server.nginx()
			(&host{machine: gw}).nginx()
			from := httpURL((&host{machine: c.c1}).nginx().address, 80) + "/from"
			if mode == "userspace" {
				gw.dropRoot()
			}
			gw.up()

			c.c1.must("gateway", "exit", "enable", "--site", "paris")
			c.grant(packets("laptop", "paris-exit", "*"))
			laptop.must("gateway", "exit", "use", "paris")
			laptop.fetches(from, t.in(nas.name, "curl", "-fsS", "--noproxy", "*", from))
			laptop.fetches(httpURL(far, 80)+"/from", public+"2")
			for _, inside := range []struct {
				address, name string
				port          int
			}{{public + "10", nas.name, 8080}, {public + "2", gw.name, 80}} {
				gw.fetches(httpURL(inside.address, inside.port), inside.name)
				laptop.cannotFetch(httpURL(inside.address, inside.port), "with a grant on the exit alone")
				// A forward is the gateway's own connection, exit or not.
				c.c1.must("forward", gw.name, fmt.Sprintf("1%04d:[%s]:%[1]d", inside.port, inside.address), "--keep")
				c.c1.fetches(httpURL(loopback, 10000+inside.port), inside.name)
			}
		},
	}
}

// echoing connects to an echo server and checks it; again checks the same connection.
func (t *runner) echoing(ns, address string, port int) (again func()) {
	conn, err := t.dial(ns, address, port)
	t.check(err)
	again = func() {
		t.check(conn.SetDeadline(time.Now().Add(verbTime)))
		_, err := io.WriteString(conn, "?")
		t.check(err)
		_, err = conn.Read(make([]byte, 1))
		t.check(err)
	}
	again()
	return again
}
