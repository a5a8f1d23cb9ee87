//go:build linux

package main

import "time"

const only443 = `iifname "lan" meta l4proto udp drop; iifname "lan" tcp dport != 443 drop`

// quickSupport has a Chromium behind each of two routers.
func quickSupport() scenario {
	return scenario{
		id: "quick-support", about: "a guest shares a screen through NATs: directly, on a slow link, and with only TCP 443", limit: 8 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			c1.stop()
			c1.up("--public", c1.address+":41820", "--listen-tls", "443", "--ingress", "help.example")
			office := t.router("office", PortRestricted)
			home := t.router("home", PortRestricted)
			t.machine("guest", home.lan)
			t1 := t.technician(c1, "t1", office.lan)
			t1.up()
			t1.reaches("c1", 30*time.Second, "directly", path.direct)
			t1.browses("assistDirect")

			t.say("the guest can send 500 kbit/s")
			home.rules(`iifname "lan" limit rate over 61 kbytes/second drop`)
			t1.browses("assistSlow")

			t.say("both routers are symmetric NATs, and let only TCP 443 out")
			t1.stop()
			for _, r := range []*router{office, home} {
				r.nat = Symmetric
				r.rules(only443)
			}
			t1.up()
			t1.reaches("c1", time.Minute, "by TLS", func(path) bool { return true })
			t1.browses("assistRelayed")

			t.say("the guest's firewall also drops what has STUN's magic cookie")
			home.rules(only443 + "; tcp dport 443 @ih,32,32 0x2112a442 drop")
			t1.browses("assistBlocked")
		},
	}
}
