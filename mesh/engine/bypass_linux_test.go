package engine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/filter"
)

// servicePort is that of another program on the host.
const servicePort = 2200

// firewalledPair starts a machine with a kernel device and a peer without one. Both echo at the peer port.
func firewalledPair(t *testing.T) (host, peer *machine) {
	t.Helper()
	netnstest.Wire(t, "lan0", "lan", "192.0.2.%d/24")
	host = start(t, 1, Options{Mode: ModeKernel, Port: 4001})
	peer = start(t, 2, Options{Mode: ModeUserspace, Port: 4002})
	host.apply(allowAll(), peer)
	peer.apply(allowAll(), host)
	host.echo(host.at(mesh.PeerPort))
	peer.echo(peer.at(mesh.PeerPort))
	return host, peer
}

// setFirewall replaces all rules by one.
func setFirewall(t *testing.T, hook, rule string) {
	t.Helper()
	netnstest.Sh(t, fmt.Sprintf("nft 'flush ruleset; add table inet t; add chain inet t c { type filter hook %s priority filter; %s; }'", hook, rule))
}

func (m *machine) mustDial(to netip.AddrPort) net.Conn {
	m.t.Helper()
	conn, err := m.Dial(within(m.t, waittest.Patience), "tcp", to)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { conn.Close() })
	if err := exchange(conn, "hello"); err != nil {
		m.t.Fatal(err)
	}
	return conn
}

func TestTheNodesPortsPassAnyFirewall(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	host, peer := firewalledPair(t)
	metrics := netip.AddrPortFrom(host.addr4, mesh.MetricsPort)
	host.echo(metrics)
	for _, c := range []struct{ hook, rule string }{
		{"input", "iifname warren0 ct state new drop"},
		{"input", "iifname warren0 ct state new reject with icmpx admin-prohibited"},
		{"input", "iifname warren0 ct state new reject with tcp reset"},
		{"input", "iifname warren0 drop"},
		{"output", "oifname warren0 ct state new drop"},
	} {
		t.Log(c.rule)
		setFirewall(t, c.hook, c.rule)
		host.bypass.mu.Lock()
		clear(host.bypass.admissions)
		host.bypass.mu.Unlock()

		peer.mustSay(host.at(mesh.PeerPort), strings.Repeat("long", 50_000))
		peer.mustSay(metrics, "hello")
		host.mustSay(peer.at(mesh.PeerPort), "hello")
		if host.OpenTo(within(t, time.Second), peer.addr) {
			t.Errorf("the firewall counts as open with %s", c.rule)
		}
	}
}

func TestTheKernelCarriesConnectionsUntilAFirewallCloses(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	host, peer := firewalledPair(t)
	setFirewall(t, "input", "ct state established accept")
	var earlier net.Conn
	waittest.Until(t, "the kernel has a connection in each direction", func() bool {
		earlier = peer.mustDial(host.at(mesh.PeerPort))
		_, dialled := host.mustDial(peer.at(mesh.PeerPort)).(*net.TCPConn)
		accepted := strings.Contains(netnstest.Sh(t, "ss -Htn"), earlier.LocalAddr().String())
		return dialled && accepted && host.OpenTo(t.Context(), peer.addr)
	})

	setFirewall(t, "input", "iifname warren0 ct state new drop")
	peer.mustDial(host.at(mesh.PeerPort))
	if err := exchange(earlier, "still there"); err != nil {
		t.Errorf("the connection from before the firewall: %v", err)
	}
}

func TestOnlyTheNodesPortsPassTheFirewall(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	host, peer := firewalledPair(t)
	host.echo(host.at(servicePort))
	host.echo(host.at(mesh.MetricsPort))
	peer.mustSay(host.at(servicePort), "hello")

	setFirewall(t, "input", "iifname warren0 ct state new drop")
	if peer.says(within(t, time.Second), host.at(servicePort), "hello") == nil {
		t.Error("another service was reached past the firewall")
	}

	granted := peer.mustDial(host.at(mesh.MetricsPort))
	host.apply(&filter.Rules{}, peer)
	if exchange(granted, "hello") == nil || peer.says(within(t, time.Second), host.at(mesh.MetricsPort), "hello") == nil {
		t.Error("the metrics port was reached past the policy")
	}
}

func TestANodeResetsConnectionsFromBeforeItsStartBehindAFirewall(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	host, peer := firewalledPair(t)
	setFirewall(t, "input", "iifname warren0 drop")
	stale := peer.mustDial(host.at(mesh.PeerPort))

	setFirewall(t, "input", "drop") // as in a crash, the peer hears nothing of the end
	host.end()
	host.run()
	host.apply(allowAll(), peer)
	host.echo(host.at(mesh.PeerPort))
	setFirewall(t, "input", "iifname warren0 drop")
	if err := exchange(stale, "hello"); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the old connection ended with %v", err)
	}
}

func TestProbesTellWhatTheFirewallDoes(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	host, peer := firewalledPair(t)
	setFirewall(t, "input", "meta l4proto { tcp, udp } th dport 23 drop; tcp flags syn tcp option maxseg missing drop")
	for own, from := range map[netip.Addr]netip.Addr{host.addr: peer.addr, host.addr4: peer.addr4} {
		host.echo(netip.AddrPortFrom(own, servicePort))
		for _, c := range []struct {
			protocol filter.Protocol
			port     uint16
			want     mesh.ProbeResult
		}{
			{filter.TCP, servicePort, mesh.ProbeAccepted},
			{filter.TCP, 24, mesh.ProbeRefused},
			{filter.TCP, 23, mesh.ProbeDropped},
			{filter.UDP, 24, mesh.ProbeAccepted},
			{filter.UDP, 23, mesh.ProbeDropped},
		} {
			waittest.Until(t, fmt.Sprintf("the probe of %v at %s", c, own), func() bool {
				got, err := host.Probe(t.Context(), c.protocol, from, netip.AddrPortFrom(own, c.port))
				return err == nil && got == c.want
			})
		}
	}
}
