package engine

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/filter"
)

var (
	branch  = []netip.Prefix{netip.MustParsePrefix("198.18.0.0/24"), netip.MustParsePrefix("fd99::/64")}
	servers = []netip.AddrPort{netip.MustParseAddrPort("198.18.0.5:80"), netip.MustParseAddrPort("[fd99::5]:80")}
)

// fakeLAN makes servers the addresses of an echo service on loopback, for a gateway.
// It counts the connections.
func (m *machine) fakeLAN() *atomic.Int32 {
	m.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		m.t.Fatal(err)
	}
	pc, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { l.Close(); pc.Close() })
	go echoAll(l)
	go bounce(pc)
	dialled := new(atomic.Int32)
	m.Forward(mesh.Forwarder{
		Dial: func(_ context.Context, network string, to netip.AddrPort) (net.Conn, error) {
			dialled.Add(1)
			if !slices.Contains(servers, to) {
				return nil, syscall.ECONNREFUSED
			}
			return net.Dial(network, map[string]net.Addr{"tcp": l.Addr(), "udp": pc.LocalAddr()}[network].String())
		},
		Ping: func(_ context.Context, to netip.Addr) error {
			if !slices.Contains(servers, netip.AddrPortFrom(to, 80)) {
				return syscall.EHOSTUNREACH
			}
			return nil
		},
		InLAN: branch[0].Contains,
		Join: func(a, b io.ReadWriteCloser) error {
			go func() { io.Copy(a, b); a.Close() }()
			io.Copy(b, a)
			return b.Close()
		},
	})
	return dialled
}

func (m *machine) mustApply(c Config) {
	m.t.Helper()
	if err := m.Apply(c); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) servesBranch(rules *filter.Rules, to *machine) {
	m.t.Helper()
	c := m.config(rules, to)
	c.Forwarded = branch
	m.mustApply(c)
}

func (m *machine) usesBranch(gateways ...*machine) {
	m.t.Helper()
	c, n := m.config(nil, gateways...), mesh.Network{ID: "branch", Prefixes: branch}
	for _, g := range gateways {
		n.Gateways = append(n.Gateways, g.id)
	}
	c.Networks = []mesh.Network{n}
	m.mustApply(c)
}

// eventually repeats what a lost packet may spoil.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	for ctx := waittest.Context(t); ; time.Sleep(10 * time.Millisecond) {
		if err := try(); err == nil {
			return
		} else if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

func TestUserspaceGatewayForwards(t *testing.T) {
	laptop, gateway := pair(t, nil, nil)
	gateway.fakeLAN()
	gateway.servesBranch(allowAll(), laptop)
	laptop.usesBranch(gateway)
	for _, server := range servers {
		laptop.mustSay(server, strings.Repeat("text", 50_000))
		gateway.mustSay(server, "from the gateway itself")
		closed := netip.AddrPortFrom(server.Addr(), 81)
		if err := laptop.says(waittest.Context(t), closed, "x"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s: %v, want a refusal", closed, err)
		}
		c, err := laptop.Dial(t.Context(), "udp", server)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		eventually(t, func() error { return exchangeWithin(c, "datagram", time.Second) })
		eventually(t, func() error { _, err := laptop.Echo(within(t, time.Second), server.Addr()); return err })
		if _, err := laptop.Echo(within(t, 200*time.Millisecond), server.Addr().Next()); err == nil {
			t.Errorf("%s answers a ping, and is not there", server.Addr().Next())
		}
	}
	if !gateway.Routed(servers[0].Addr()) || gateway.Routed(servers[1].Addr()) {
		t.Error("the gateway's own connections need the Forwarder for its LANs, and for nothing else")
	}
	gateway.echo(gateway.at(80))
	laptop.mustSay(gateway.at(80), "the gateway's own address is still its own")
}

func TestForwardedConnectionsEndWithTheirRule(t *testing.T) {
	laptop, gateway := pair(t, nil, nil)
	dialled := gateway.fakeLAN()
	gateway.servesBranch(allowAll(), laptop)
	laptop.usesBranch(gateway)
	c, err := laptop.Dial(waittest.Context(t), "tcp", servers[0])
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := exchange(c, "open"); err != nil {
		t.Fatal(err)
	}
	gateway.servesBranch(nil, laptop)
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("an idle connection ends with %v, want a reset", err)
	}
	before := dialled.Load()
	if err := laptop.says(within(t, 300*time.Millisecond), servers[0], "x"); err == nil || dialled.Load() != before {
		t.Errorf("without a rule: %v, and %d connections to the LAN", err, dialled.Load()-before)
	}
}

func TestPreferredGatewayCarries(t *testing.T) {
	laptop, first := pair(t, nil, nil)
	second := start(t, 3, Options{Loopback: true})
	byFirst, bySecond := first.fakeLAN(), second.fakeLAN()
	first.servesBranch(allowAll(), laptop)
	second.servesBranch(allowAll(), laptop)
	laptop.usesBranch(first, second)
	if used := laptop.Used(); used != nil {
		t.Errorf("used before any packet: %q", used)
	}
	laptop.mustSay(servers[0], "one")
	<-laptop.FirstUse()
	if used := laptop.Used(); !slices.Equal(used, []string{"branch"}) || byFirst.Load() == 0 || bySecond.Load() != 0 {
		t.Errorf("used %q; the gateways carried %d and %d", used, byFirst.Load(), bySecond.Load())
	}
	laptop.Prefer("branch", second.id)
	laptop.usesBranch(first, second)
	first.end()
	laptop.mustSay(servers[0], "two")
}

func TestNoNetworkHoldsTheOverlay(t *testing.T) {
	overlay := netip.MustParsePrefix("10.77.0.0/24")
	got, err := normaliseConfig(Config{Mesh: testMesh, Routes: []netip.Prefix{overlay}, Networks: []mesh.Network{{
		Prefixes: append([]netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("fd00::/8"), overlay}, branch...),
	}}}, [32]byte{}, false)
	if err == nil || !slices.Equal(got.Networks[0].Prefixes, branch) {
		t.Errorf("kept %v: %v", got.Networks[0].Prefixes, err)
	}
}

func TestOneSourceCannotFillTheGateway(t *testing.T) {
	var all transit
	defer all.close()
	all.forwarder.Store(new(mesh.Forwarder))
	hold := func(ctx context.Context, _ *mesh.Forwarder) { <-ctx.Done() }
	began := 0
	for all.startFlow(flow{from: servers[0]}, filter.TCP, hold) {
		began++
	}
	if began != maxTransitsPerSource || !all.startFlow(flow{from: servers[1]}, filter.TCP, hold) {
		t.Errorf("one source began %d, and left no room", began)
	}
}
