//go:build linux

package main

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"warren/bench/baseline"
)

// host is a machine in a branch's LAN that runs no warren.
type host struct {
	*machine

	address6 string
}

// host plugs one in, as that host number. Members take the numbers from 2 up.
func (b *branch) host(name string, number int) *host {
	b.t.namespace(name)
	m := &machine{t: b.t, name: name, address: b.t.plug(name, "eth0", b.lan, number)}
	b.t.check(os.Mkdir(m.state(), 0o700))
	return &host{machine: m, address6: fmt.Sprint(b.lan.prefix6, number)}
}

// ipv6 is the same host, known by its IPv6 address.
func (h *host) ipv6() *host {
	return &host{machine: &machine{t: h.t, name: h.name, address: h.address6}}
}

// nginx answers on ports 80 and 8080 with the host's name, and at /from with
// the client's address.
func (h *host) nginx() *host {
	config := filepath.Join(h.state(), "nginx.conf")
	h.t.check(os.WriteFile(config, fmt.Appendf(nil, `daemon off; master_process off; user root; pid nginx.pid;
		events {}
		http {
			access_log off;
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
			server {
				listen 80; listen [::]:80; listen 8080; listen [::]:8080;
				location / { return 200 %q; }
				location /from { return 200 $remote_addr; }
			}
		}`, h.name), 0o600))
	h.t.spawn(h.name, "nginx", "-e", "stderr", "-p", h.state(), "-c", config)
	h.t.awaitListener(h.name, 8080)
	return h
}

// sshd lets root in on port 22, by the key in the file "client" of h.state().
func (h *host) sshd(flags ...string) baseline.SSH {
	ssh, err := baseline.NewSSH(h.t.ctx, h.state(), netip.AddrPortFrom(netip.MustParseAddr(h.address), 22), "root")
	h.t.check(err)
	h.t.spawn(h.name, append(ssh.Server, flags...)...)
	h.t.awaitListener(h.name, 22)
	return ssh
}

// vnc serves the display :1 on port 5900.
func (h *host) vnc(password string) {
	file := filepath.Join(h.state(), "vncpasswd")
	h.t.check(os.WriteFile(file, []byte(h.t.tool(password+"\n", "tigervncpasswd", "-f")), 0o600))
	// Without a lock and with an abstract socket alone, nothing is left in /tmp.
	h.t.spawn(h.name, "Xtigervnc", ":1", "-nolock", "-nolisten", "unix", "-geometry", "800x600", "-desktop", h.name,
		"-rfbport", "5900", "-SecurityTypes", "VncAuth", "-PasswordFile", file)
	h.t.awaitListener(h.name, 5900)
}

func httpURL(host string, port int) string {
	return "http://" + net.JoinHostPort(host, fmt.Sprint(port))
}

// fetch returns a page, or nothing if none comes within a second.
func (m *machine) fetch(url string) string {
	out, _ := m.t.program(m.name, "curl", "-sg", "--noproxy", "*", "-m", "1", url).Output()
	return strings.TrimSpace(string(out))
}

// fetches waits until a page has the text wanted.
func (m *machine) fetches(url, text string) {
	took := m.t.until(verbTime, fmt.Sprintf("%s reads %q at %s", m.name, text, url), func() bool { return m.fetch(url) == text })
	m.t.say("%s reads %q at %s, after %d ms", m.name, text, url, took.Milliseconds())
}

// cannotFetch ends the scenario if a page comes.
func (m *machine) cannotFetch(url, why string) {
	if got := m.fetch(url); got != "" {
		m.t.fail("%s reads %q at %s %s", m.name, got, url, why)
	}
	m.t.say("%s reads nothing at %s %s", m.name, url, why)
}
