package engine

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/mesh"
)

func TestADetourCarriesATunnelWithoutEndpoints(t *testing.T) {
	a := start(t, 1, Options{Loopback: true})
	b := start(t, 2, Options{Loopback: true})
	applyWithoutEndpoints := func(m, other *machine) {
		cfg := m.config(allowAll(), other)
		cfg.Peers[0].Endpoints = nil
		if err := m.Apply(cfg); err != nil {
			t.Fatal(err)
		}
	}
	applyWithoutEndpoints(b, a)
	applyWithoutEndpoints(a, b)

	near, err := a.OpenDetour(b.id, "neighbour")
	if err != nil {
		t.Fatal(err)
	}
	applyWithoutEndpoints(a, b) // a new configuration keeps the detour
	far, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(b.Port())})
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	go func() { _, _ = io.Copy(near, far) }()
	go func() { _, _ = io.Copy(far, near) }()

	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "hello")
	if pong, err := a.Ping(waittest.Context(t), b.id); err != nil || pong.Kind != mesh.PathMemberUDP || pong.Via != "neighbour" {
		t.Errorf("the ping gives %+v, %v", pong, err)
	}

	_ = near.Close()
	if left := a.view.Load().byID[b.id].Endpoints; len(left) > 0 {
		t.Errorf("a closed detour leaves %v", left)
	}
}

func TestAHoleIsPunchedFromTheTunnelsPort(t *testing.T) {
	a := start(t, 1, Options{Loopback: true})
	neighbour, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer neighbour.Close()

	if err := a.PunchHole(netip.MustParseAddrPort(neighbour.LocalAddr().String())); err != nil {
		t.Fatal(err)
	}
	_ = neighbour.SetDeadline(time.Now().Add(waittest.Patience))
	if _, from, err := neighbour.ReadFromUDPAddrPort(make([]byte, 1)); err != nil || from.Port() != a.Port() {
		t.Errorf("the datagram came from %v: %v", from, err)
	}
}
