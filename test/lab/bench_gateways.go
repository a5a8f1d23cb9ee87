//go:build linux

package main

import (
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// benchSubnet measures one TCP stream, in Mbit/s. Every client is behind the same
// NAT, and every gateway has a public address and a LAN of its own.
func benchSubnet() scenario {
	return scenario{
		id: "bench-subnet", about: "iperf3 through gateways beside the overlay itself and tailscaled", limit: 7 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.company()
			all := tools{}
			add := func(name string, from, to *machine, address string) {
				t.iperfServers(to.name)
				t.until(verbTime, name+" carries a ping", func() bool { return from.pingable(address) })
				all[name] = func() float64 { return t.iperf(from.name, address, t.scaled(2, 1)) }
				all[name+"_down"] = func() float64 { return t.iperf(from.name, address, t.scaled(2, 1), "-R") }
			}
			for _, mode := range []string{"kernel", "userspace"} {
				b := c.branch(mode)
				gw, _ := b.dualHomedGateway(mode+"-gw", t.internet())
				gw.up("--tun", mode)
				server := b.host(mode+"-server", 10)
				virtual := b.route(branchLAN, "--tag", "lan").at(server.address)
				if mode == "kernel" {
					c.grant(packets("laptop", "*", "*"), packets("laptop", "tag:lan", "*"))
					add("overlay", c.laptop, gw, gw.overlayIPv4())
				}
				add(mode, c.laptop, server.machine, virtual)
				c.laptop.reaches(gw.name, verbTime, "directly", path.direct)
			}
			client, server := c.tailnet()
			add("tailscale", client, server.machine, server.address)
			t.alternate(t.reps, all)
		},
	}
}

// tailnet sets up tailscaled as a client and as a subnet router, at the overlay's MTU.
func (c *company) tailnet() (client *machine, server *host) {
	t, b := c.t, c.branch("tailscale")
	control := t.machine("ts-control", t.internet())
	router := t.machine("ts-router", t.internet())
	client = t.machine("ts-client", c.cafe.lan)
	t.cable(router.name, "lan0", b.lan, 2)
	t.in(router.name, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	t.spawn(control.name, filepath.Join(t.tools, "control"), control.address)
	t.awaitListener(control.name, 80)

	daemon := filepath.Join(t.tools, "tailscaled")
	cli := func(m *machine, args ...string) string {
		return t.in(m.name, append([]string{"env", "TS_BE_CLI=1", daemon, "--socket", m.state() + ".sock"}, args...)...)
	}
	up := func(m *machine, flag string) {
		// An empty environment names no proxy.
		t.spawn(m.name, "env", "-i", "PATH=/usr/sbin:/usr/bin", "TS_DEBUG_FIREWALL_MODE=nftables", "TS_DEBUG_MTU="+c.laptop.overlayMTU(),
			daemon, "--no-logs-no-support", "--statedir", m.state(), "--socket", m.state()+".sock")
		t.until(readyTime, "tailscaled listens", func() bool { return t.in(m.name, "ss", "-Hlx") != "" })
		cli(m, "up", "--login-server", "http://"+control.address, "--accept-dns=false", "--timeout", "30s", flag)
	}
	up(router, "--advertise-routes="+branchLAN)
	up(client, "--accept-routes")
	t.say("%s", cli(client, "ping", "--until-direct", strings.TrimSpace(cli(router, "ip", "-4"))))
	return client, b.host("ts-server", 10)
}

// benchFailover measures in milliseconds.
func benchFailover() scenario {
	return scenario{
		id: "bench-failover", about: "from a gateway's fault to a new connection through the other", limit: 5 * time.Minute, bench: true,
		run: func(t *runner) {
			s := t.redundantSite()
			t.alternate(min(t.reps, 3), tools{
				"killed":    func() float64 { return milliseconds(s.reset().killed()) },
				"unplugged": func() float64 { return milliseconds(s.reset().unplugged()) },
			})
		},
	}
}

// benchNames asks the node's DNS responder in the place of systemd-resolved, and
// measures in milliseconds.
func benchNames() scenario {
	return scenario{
		id: "bench-names", about: "the answer to a DNS query for a LAN host", limit: 2 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.company()
			paris := c.office("paris")
			name := dnsmessage.MustNewName(paris.adopt("web", paris.web) + ".")
			c.grant(packets("laptop", "paris-lan", "*"))
			c.laptop.stop()
			c.laptop.up("--names", "resolved")
			var socket []string
			t.until(readyTime, "the responder listens", func() bool {
				socket = strings.Fields(t.in(c.laptop.name, "ss", "-Hlun", "src", c.laptop.overlayIPv4(), "sport", "gt", "1024"))
				return len(socket) > 3
			})
			server := netip.MustParseAddrPort(socket[3])
			t.spawn(c.laptop.name, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
				"--host-record="+strings.TrimSuffix(name.String(), ".")+","+paris.web4)
			t.awaitListener(c.laptop.name, 53)
			message := dnsmessage.Message{Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}}}
			query, err := message.Pack()
			t.check(err)
			answer := make([]byte, 512)
			right := dnsmessage.AResource{A: netip.MustParseAddr(paris.web4).As4()}
			ask := func(port int) func() float64 {
				conn := c.laptop.dialUDP("", server.Addr().String(), port)
				t.check(conn.SetDeadline(time.Now().Add(time.Minute)))
				return func() float64 {
					t.pause(2 * time.Millisecond) // the server is asleep, as it usually is
					began := time.Now()
					_, err := conn.Write(query)
					t.check(err)
					n, err := conn.Read(answer)
					took := time.Since(began)
					t.check(err)
					t.check(message.Unpack(answer[:n]))
					if len(message.Answers) != 1 || message.Answers[0].Body.GoString() != right.GoString() {
						t.fail("the answer is %#v", &message)
					}
					return milliseconds(took)
				}
			}
			t.alternate(t.scaled(3000, 100), tools{"answer": ask(int(server.Port())), "dnsmasq": ask(53)})
		},
	}
}
