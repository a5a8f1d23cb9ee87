package engine

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"tailscale.com/wgengine/router"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/identity"
)

func parsePrefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

// routedLaptop has an uplink, a veth pair as a fake of the TUN device, and of an
// engine only the router.
func routedLaptop(t *testing.T) (*Engine, *linkRouter) {
	netnstest.Wire(t, "eth0", "home", "192.168.1.%d/24", "2001:db8::%d/64")
	netnstest.Wire(t, "warren0", "mesh")
	netnstest.Sh(t, "ip route add default via 192.168.1.9; ip route add default via 2001:db8::9; sysctl -q net.ipv4.conf.all.rp_filter=1")
	r, err := newLinkRouter("warren0")
	if err == nil {
		err = errors.Join(r.Up(), r.Set(&router.Config{LocalAddrs: parsePrefixes("10.99.0.1/32", "fd00::1/128")}))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &Engine{router: r, opts: Options{Port: 41820, Log: slog.New(slog.DiscardHandler), Controllers: func() []netip.AddrPort {
		return []netip.AddrPort{netip.MustParseAddrPort("203.0.113.1:41820"), netip.MustParseAddrPort("[2001:db8:1::1]:41820"), netip.MustParseAddrPort("10.2.0.1:41820")}
	}}}, r
}

func routeBy(t *testing.T, e *Engine, cfg Config) {
	t.Helper()
	for i, n := range cfg.Networks {
		if n.ID == "" { // as in a plan, the ID is the virtual prefix, which comes first
			cfg.Networks[i].ID = n.Prefixes[0].String()
		}
	}

	if err := e.routeNetworks(&view{cfg: cfg}); err != nil {
		t.Fatal(err)
	}
}

func leavesBy(t *testing.T, device, packet string) bool {
	return strings.Contains(netnstest.Sh(t, "ip route get "+packet), "dev "+device)
}

func wantLeaveBy(t *testing.T, device string, packets ...string) {
	t.Helper()
	for _, p := range packets {
		if !leavesBy(t, device, p) {
			t.Errorf("%s does not leave by %s", p, device)
		}
	}
}

func TestRouterKeepsTrafficAtHome(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	e, r := routedLaptop(t)
	rules := func() string { return netnstest.Sh(t, "ip rule; ip -6 rule") }
	before := rules()
	netnstest.Sh(t, "ip route add 172.16.0.0/12 via 192.168.1.9; ip route add 128.0.0.0/1 via 192.168.1.9")
	atHome := parsePrefixes("192.168.1.128/25", "172.17.0.0/16", "2001:db8::/80")
	cfg := Config{Networks: []mesh.Network{
		{Prefixes: append(parsePrefixes("198.18.0.0/24"), atHome...)}, {Prefixes: parsePrefixes("fd02::/64")}, {Prefixes: parsePrefixes("10.1.0.0/24")},
	}}
	routeBy(t, e, cfg)
	wantLeaveBy(t, "warren0", "198.18.0.9", "fd02::9", "10.1.0.9")
	wantLeaveBy(t, "eth0", "192.168.1.200", "172.17.0.9", "2001:db8::7")
	if hidden, _ := e.Unrouted(); !slices.Equal(hidden, atHome) || rules() != before {
		t.Errorf("hidden: %v, rules:\n%s", hidden, rules())
	}

	// An admin in another VLAN, which has a site's own prefix, still gets answers.
	routeBy(t, e, Config{Networks: []mesh.Network{{Prefixes: parsePrefixes("198.18.1.0/24", "10.3.0.0/24")}}})
	wantLeaveBy(t, "warren0", "10.3.0.9")
	wantLeaveBy(t, "eth0", "10.3.0.9 from 192.168.1.1")

	// A gateway and a controller that the default route leads to, in routed LANs.
	cfg.Peers = []Peer{{Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.1.0.2:41820")}}}
	cfg.Networks = append(cfg.Networks, mesh.Network{Prefixes: parsePrefixes("10.2.0.0/24")})
	routeBy(t, e, cfg)
	wantLeaveBy(t, "warren0", "10.1.0.2", "10.2.0.1 ipproto tcp dport 22")
	wantLeaveBy(t, "eth0", "10.1.0.2 ipproto udp sport 41820", "10.2.0.1 ipproto tcp dport 41820", "10.1.0.2 from 192.168.1.1")

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- e.monitorDevice(ctx) }()
	netnstest.Sh(t, "ip rule del priority 5303")
	waittest.Until(t, "the rule is back", func() bool {
		netnstest.Sh(t, "ip rule add priority 9; ip rule del priority 9") // it may not have listened yet
		return leavesBy(t, "warren0", "10.1.0.2")
	})
	netnstest.Sh(t, "ip -4 addr flush eth0; ip addr add 10.1.5.5/16 dev eth0; ip route add default via 10.1.0.1")
	waittest.Until(t, "the routes follow the laptop", func() bool {
		return leavesBy(t, "warren0", "192.168.1.200") && leavesBy(t, "eth0", "10.1.0.9")
	})
	cancel()
	if err := errors.Join(<-done, r.Close()); err != nil || rules() != before {
		t.Errorf("after the end: %v, rules:\n%s", err, rules())
	}
	wantLeaveBy(t, "eth0", "198.18.0.9", "10.2.0.9")
}

func exitConfig() Config {
	relay := identity.NodeID{1}
	return Config{
		Networks: []mesh.Network{{ID: mesh.ExitNetwork, Prefixes: parsePrefixes("200.0.0.0/5", "2000::/3")}},
		Relays:   []mesh.Relay{{ID: relay, TLS: []string{"relay.example:443"}}},
		Peers:    []Peer{{ID: relay, Endpoints: []netip.AddrPort{netip.MustParseAddrPort("203.0.113.2:41820")}}},
	}
}

func TestRouterExit(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	e, _ := routedLaptop(t)
	netnstest.Sh(t, "ip rule add priority 5300 lookup 77; for n in home mesh; do ip -n $n addr add 203.0.113.1 dev lo; ip -n $n addr add 2001:db8:1::1 dev lo; done")
	before := netnstest.Sh(t, "ip rule; ip -6 rule")
	routeBy(t, e, exitConfig())
	wantLeaveBy(t, "warren0", "203.0.113.9", "203.0.113.9 ipproto tcp dport 41820", "2001:db8:1::9")
	wantLeaveBy(t, "eth0", "192.168.1.7", "2001:db8::7", "203.0.113.2 ipproto tcp dport 443",
		"203.0.113.9 ipproto udp sport 41820", "2001:db8:1::9 ipproto udp sport 41823")

	// Each port is open in one namespace only.
	for ns, port := range map[string]string{"mesh": ":80", "home": ":41820", "": ":22"} {
		l, err := netnstest.In(ns, func() (net.Listener, error) { return net.Listen("tcp", port) })
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
	for _, c := range []struct{ ns, from, to string }{
		{"", "", "203.0.113.1:80"},
		{"", "", "[2001:db8:1::1]:80"},
		{"", "", "203.0.113.1:41820"},
		{"", "", "[2001:db8:1::1]:41820"},
		{"home", "203.0.113.1", "192.168.1.1:22"},
		{"home", "2001:db8:1::1", "[2001:db8::1]:22"},
	} {
		d := net.Dialer{Timeout: waittest.Patience, LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.from)}}
		if _, err := netnstest.In(c.ns, func() (net.Conn, error) { return d.Dial("tcp", c.to) }); err != nil {
			t.Error(err)
		}
	}

	routeBy(t, e, Config{})
	wantLeaveBy(t, "eth0", "203.0.113.9", "2001:db8:1::9")
	netnstest.Sh(t, "ip link set warren0 down")
	_ = e.routeNetworks(&view{cfg: exitConfig()})
	if _, refused := e.Unrouted(); refused == nil {
		t.Error("routes that the kernel refused are not reported")
	}
	netnstest.Sh(t, "ip link set warren0 up")
	routeBy(t, e, exitConfig())
	wantLeaveBy(t, "warren0", "203.0.113.9")
	netnstest.Sh(t, "ip link del warren0; ip link add warren0 type veth") // the process was killed
	wantLeaveBy(t, "eth0", "203.0.113.9", "2001:db8:1::9")
	next, err := newLinkRouter("warren0")
	if err == nil {
		err = next.Up()
	}
	if now := netnstest.Sh(t, "ip rule; ip -6 rule"); err != nil || now != before {
		t.Errorf("after the next start: %v, rules:\n%s", err, now)
	}
}

func TestRouterExitNeedsNoDNSForRelays(t *testing.T) {
	cfg := exitConfig()
	v := &view{cfg: cfg, regions: regionTable{}.forConfig(cfg)}
	if n := v.derpMap("", nil, nil).Regions[1].Nodes; len(n) != 2 || n[0].IPv4 != "203.0.113.2" || n[0].HostName != "relay.example" {
		t.Errorf("%d nodes, the first %+v", len(n), n[0])
	}
}

func TestTheMeshRangeHidesNoOtherNetwork(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	e, _ := routedLaptop(t)
	netnstest.Sh(t, "ip route add 10.0.0.0/8 via 192.168.1.9; ip addr add 10.99.7.2/24 dev eth0")
	v := &view{cfg: Config{Routes: parsePrefixes("10.99.0.0/16"), Clients: []netip.Addr{netip.MustParseAddr("10.99.2.2")}}}
	routeTo := func(peers ...mesh.Peer) {
		v.cfg.Peers = peers
		v.peerRoutes = peerRoutes(v.cfg, v.peerRoutes)
		if err := e.routeNetworks(v); err != nil {
			t.Fatal(err)
		}
	}

	routeTo(
		mesh.Peer{Addresses: []netip.Addr{netip.MustParseAddr("10.99.1.1")}, AllowedIPs: parsePrefixes("10.99.1.2/32")},
		mesh.Peer{AllowedIPs: parsePrefixes("10.99.7.1/32")},
		mesh.Peer{AllowedIPs: parsePrefixes("10.99.8.1/32"), Limited: true},
	)
	wantLeaveBy(t, "warren0", "10.99.1.1", "10.99.1.2", "10.99.2.2")
	wantLeaveBy(t, "eth0", "10.99.5.5", "10.99.7.1", "10.99.8.1")

	routeTo()
	wantLeaveBy(t, "warren0", "10.99.1.1") // nothing for a former peer leaves unencrypted

	var many []mesh.Peer
	for address := netip.MustParseAddr("10.99.16.0"); len(many) <= maxPeerRoutes; address = address.Next() {
		many = append(many, mesh.Peer{Addresses: []netip.Addr{address}})
	}
	routeTo(many...)
	wantLeaveBy(t, "warren0", "10.99.16.0", "10.99.20.0")
	wantLeaveBy(t, "eth0", "10.99.7.1")

	routeTo(many[0])
	wantLeaveBy(t, "eth0", "10.99.5.5")
}
