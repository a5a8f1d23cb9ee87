//go:build linux

package main

import (
	"io"
	"os"
	"strings"
	"time"
)

// exitThroughGateway asks a web server on the internet whose address it sees.
func exitThroughGateway() story {
	return story{
		id: "exit", about: "a laptop reaches the internet through a branch, and never around it", limit: 4 * time.Minute,
		tell: func(t *teller) {
			c := t.company()
			laptop, gw := c.laptop, c.branch("paris").gateway("gw")
			gw.up()
			web := &host{machine: t.machine("web", t.internet())}
			t.check(os.MkdirAll(web.state(), 0o700))
			url := httpURL(web.nginx().address, 80) + "/from"
			publicAddress := func(m *machine) (seen string) {
				t.until(verbTime, m.name+" is online", func() bool { seen = m.fetch(url); return seen != "" })
				return seen
			}
			cafe, paris := publicAddress(laptop), publicAddress(gw)
			rules := t.in(laptop.name, "ip", "rule")

			t.in(laptop.name, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
			t.serve(laptop.name, 22, "cat")
			t.nft(c.cafe.name, `add chain ip nat pre { type nat hook prerouting priority dstnat; }
				add rule ip nat pre tcp dport 22 dnat to `+laptop.address+`
				insert rule inet filter forward ct status dnat accept`)
			earlier := t.echoing(web.name, cafe, 22)

			c.c1.must("gateway", "exit", "enable", "--site", "paris")
			c.grant(packets("laptop", "paris-exit", "*"))
			laptop.fetches(url, cafe)
			laptop.must("gateway", "exit", "use", "paris")
			laptop.fetches(url, paris)
			earlier()
			t.echoing(web.name, cafe, 22)
			t.in(laptop.name, "ping", "-c1", c.cafe.lan.gateway)
			t.say("the local network and connections from outside, old and new, keep their way")

			laptop.crash()
			laptop.fetches(url, cafe)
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
			if left := t.in(gw.name, "sh", "-c", "nft list ruleset; grep 1 /proc/sys/net/*/conf/*/forwarding || true"); left != "" {
				t.fail("the gateway has left behind:\n%s", left)
			}
		},
	}
}

// echoing connects to an echo server and checks it; again checks the same connection.
func (t *teller) echoing(ns, address string, port int) (again func()) {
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
