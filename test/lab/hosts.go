//go:build linux

package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// lanHosts works on a host to which no route leads. The second gateway has no root.
func lanHosts() scenario {
	return scenario{
		id: "lan-hosts", about: "SSH, web pages, VNC and Wake-on-LAN of an adopted host, through either gateway", limit: 5 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			gw1, cable := paris.dualHomedGateway("gw1", t.internet())
			gw2 := paris.gateway("gw2")
			gw2.dropRoot()
			guest := t.enrol(c.c1, "guest", c.cafe.lan, "--role", "technician")
			for _, m := range []*machine{gw1, gw2, guest} {
				m.up()
			}
			nas := paris.host("nas", 20).nginx()
			nas.sshdForPeople()
			nas.vnc(hostPassword)
			paris.adopt("nas", nas)
			c.c1.must("gateway", "adopt", "itself", gw2.address, "--site", "paris")
			c.grant(`{"src": ["laptop"], "dst": ["nas", "itself"], "verbs": ["*"], "users": ["*", "root"]}`,
				`{"src": ["guest"], "dst": ["nas"], "verbs": ["view"], "notice": "optional"}`)
			for _, gateway := range []string{"gw1", "gw2"} {
				c.laptop.reaches(gateway, readyTime, "by any path", func(path) bool { return true })
			}
			sshThrough := func(second bool) time.Duration {
				began := time.Now()
				from := c.laptop.must("shell", "nas.paris", "--", "printenv", "SSH_CLIENT")
				if strings.HasPrefix(from, gw2.address+" ") != second {
					t.fail("sshd saw the client %s, and gw2 is %s", from, gw2.address)
				}
				return time.Since(began)
			}
			t.figure("ssh_command", sshThrough(false))
			c.laptop.must("shell", "nas", "-t", "--", "test", "-t", "0")
			page := strings.TrimSpace(c.laptop.must("gateway", "web", "nas", "--no-open"))
			c.laptop.fetches(page, "nas")
			c.laptop.logsInByConsole("nas.paris")
			guest.viewsByConsole("nas.paris")
			guest.failsWith(3, "shell", "nas.paris", "--", "true")
			guest.failsWith(3, "shell", "gw1", "--", "true")
			guest.wakes(nas)
			for _, note := range []string{":22)", ":5900)", "): forwarding to " + nas.address + ":80/tcp", "): sent a magic packet"} {
				t.until(verbTime, "the audit log has "+note, func() bool {
					return strings.Contains(c.c1.must("audit"), "host nas.paris ("+nas.address+note)
				})
			}

			cable.pull()
			t.figure("ssh_first_unplugged", sshThrough(true))
			t.figure("page_after_unplugging", t.until(time.Minute, "the page is back", func() bool { return c.laptop.fetch(page) == "nas" }))
			cable.plugIn()
			t.pause(3 * time.Second)
			sshThrough(false)
			gw1.crash()
			t.bar("ssh_first_dead", sshThrough(true), 5*time.Second)
			c.laptop.failsWith(3, "proxy", "itself", "41820")
			if pongs := strings.Count(c.laptop.must("ping", "nas", "--count", "100"), "pong"); pongs > 25 {
				t.fail("ping went on for %d replies, which do not fit into 5 s", pongs)
			}
			gw2.crash()
			c.laptop.failsWith(6, "shell", "nas", "--", "true")
			began := time.Now()
			c.laptop.failsWith(6, "ping", "nas")
			t.bar("ping_without_gateways", time.Since(began), 5*time.Second)
		},
	}
}

// lanHostIPv6 has a host without an IPv4 address, and one with, for UDP.
func lanHostIPv6() scenario {
	return scenario{
		id: "lan-hosts-ipv6", about: "the same for a host that has IPv6 only; UDP forwards to hosts of both families", limit: 3 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			laptop := c.laptop
			paris.gateway("gw").up()
			sensor := paris.host("sensor", 30)
			nas := paris.host("nas", 20).nginx()
			t.ip("-n", nas.name, "addr", "del", nas.address+"/24", "dev", "eth0")
			nas = nas.ipv6()
			nas.sshdForPeople()
			nas.vnc(hostPassword)
			for _, h := range []*host{sensor, nas} {
				h.echoServer()
				paris.adopt(h.name, h, "--tag", "office")
			}
			c.grant(`{"src": ["laptop"], "dst": ["tag:office"], "verbs": ["*"], "users": ["*", "root"], "notice": "optional"}`)
			laptop.reaches("gw", readyTime, "by any path", func(path) bool { return true })

			laptop.must("ping", nas.address)
			if from := laptop.must("shell", "nas", "--", "printenv", "SSH_CLIENT"); !strings.HasPrefix(from, paris.lan.prefix6) {
				t.fail("sshd saw the client %s", from)
			}
			laptop.fetches(strings.TrimSpace(laptop.must("gateway", "web", "nas", "--no-open")), "nas")
			laptop.logsInByConsole("nas.paris")
			laptop.viewsByConsole("nas.paris")
			t.until(verbTime, "the audit log has the host's address", func() bool {
				return strings.Contains(c.c1.must("audit"), "host nas.paris (["+nas.address+"]:22)")
			})
			card := nas.card("udp6")
			laptop.must("gateway", "wake", "nas")
			card()

			for i, h := range []*host{sensor, nas} {
				laptop.must("forward", h.name, fmt.Sprintf("%d:localhost:%d/udp", 7000+i, echoPort), "--keep")
				flow := laptop.dialUDP("", loopback, 7000+i)
				for _, size := range []int{100, 3000} {
					t.until(verbTime, fmt.Sprintf("%s echoes %d bytes of UDP", h.name, size), func() bool { return echoed(flow, size) })
				}
			}
			c.grant(`{"src": ["laptop"], "dst": ["tag:office"], "verbs": ["forward"], "ip": ["tcp:7"]}`)
			laptop.failsWith(3, "forward", "sensor", fmt.Sprintf("7002:localhost:%d/udp", echoPort))
			if echoed(laptop.dialUDP("", loopback, 7000), 100) {
				t.fail("the UDP forward outlives its grant")
			}
		},
	}
}

const hostUser, hostPassword = "visitor", "sesame"

// sshdForPeople lets root in by the key that ssh has from now on, and hostUser by
// password. That account exists only in the scenario's own /etc.
func (h *host) sshdForPeople() {
	t := h.t
	t.tool("", "useradd", "--no-log-init", "--no-create-home", "--home-dir", "/", hostUser)
	t.tool(hostUser+":"+hostPassword+"\n", "chpasswd", "--crypt-method", "SHA512")
	h.sshd("-o", "PasswordAuthentication=yes")
	ssh, err := exec.LookPath("ssh")
	t.check(err)
	const script = "#!/bin/sh\nexec %s -F none -i %s/client -o UserKnownHostsFile=%[2]s/known -o StrictHostKeyChecking=accept-new \"$@\"\n"
	t.check(os.WriteFile(filepath.Join(h.state(), "ssh"), fmt.Appendf(nil, script, ssh, h.state()), 0o700))
	t.check(os.Setenv("PATH", h.state()+":"+os.Getenv("PATH")))
}

func (m *machine) failsWith(code int, args ...string) {
	_, err := m.try(args...)
	if exitCode(err) != code {
		m.t.fail("%v does not end with %d: %v", args, code, err)
	}
	m.t.say("%v", err)
}

// wakes a host whose MAC address nobody has signed. It sleeps under another address,
// where it hears broadcasts alone.
func (m *machine) wakes(h *host) {
	t := m.t
	card := h.card("udp4")
	t.ip("-n", h.name, "addr", "del", h.address+"/24", "dev", "eth0")
	t.ip("-n", h.name, "addr", "add", h.address+"0/24", "dev", "eth0")
	var out bytes.Buffer
	wake := m.command(t.ctx, "gateway", "wake", h.name, "--wait")
	wake.Stdout = &out
	wake.Stderr = os.Stderr
	t.check(wake.Start())
	card()
	m.failsWith(6, "ping", h.name)
	m.failsWith(6, "gateway", "wake", h.name, "--timeout", "1s")
	t.ip("-n", h.name, "addr", "add", h.address+"/24", "dev", "eth0")
	t.check(wake.Wait())
	t.say("%s", strings.TrimSpace(out.String()))
}

// card listens as a host's network card does; await returns with its magic packet.
func (h *host) card(network string) (await func()) {
	t := h.t
	link, err := inNamespace(h.name, func() (*net.Interface, error) { return net.InterfaceByName("eth0") })
	t.check(err)
	card, err := inNamespace(h.name, func() (*net.UDPConn, error) { return net.ListenUDP(network, &net.UDPAddr{Port: 9}) })
	t.check(err)
	return func() {
		defer card.Close()
		packet := make([]byte, 1500)
		t.check(card.SetDeadline(time.Now().Add(verbTime)))
		n, err := card.Read(packet)
		if string(packet[:n]) != strings.Repeat("\xff", 6)+strings.Repeat(string(link.HardwareAddr), 16) {
			t.fail("the card %s got %x: %v", link.HardwareAddr, packet[:n], err)
		}
	}
}
