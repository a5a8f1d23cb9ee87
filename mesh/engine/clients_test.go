package engine

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"gvisor.dev/gvisor/pkg/tcpip/header"
	gstack "gvisor.dev/gvisor/pkg/tcpip/stack"
	"tailscale.com/net/packet"

	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/filter"
	"warren/mesh/identity"
)

var phoneAddresses = []netip.Addr{netip.MustParseAddr("10.77.0.50"), testMesh.Address(identity.NodeID{50})}

// fakePhone is a TCP/IP stack that hangs on a gateway without any WireGuard.
func fakePhone(t *testing.T, gateway *machine) *userStack {
	t.Helper()
	phone, err := newUserStack(func(pkt *gstack.PacketBuffer) error {
		packets, err := splitSegments(pkt)
		for _, b := range packets {
			gateway.FromClient(b)
		}
		return err
	}, gateway.Engine.opts.MTU, true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(phone.close)
	if err := phone.setAddresses(allowedIPs(Peer{Addresses: phoneAddresses})); err != nil {
		t.Fatal(err)
	}
	in, queue := &userDevice{guard: new(guard)}, make(chan []byte, 4096)
	in.ownStack.Store(phone)
	gateway.ToClients(func(b []byte) {
		select {
		case queue <- slices.Clone(b):
		default:
		}
	})
	go func() {
		for {
			select {
			case b := <-queue:
				_, _ = in.Write([][]byte{b}, 0)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return phone
}

// withPhone gives both machines the rules, and the gateway a client and a LAN.
func withPhone(server, gateway *machine, rules *filter.Rules) {
	c := gateway.config(rules, server)
	c.Clients, c.Forwarded = phoneAddresses, branch
	gateway.mustApply(c)
	c = server.config(rules, gateway)
	c.Peers[0].AllowedIPs = allowedIPs(Peer{Addresses: phoneAddresses})
	server.mustApply(c)
}

func TestClientsGoByTheRules(t *testing.T) {
	server, gateway := pair(t, nil, nil)
	gateway.fakeLAN()
	phone := fakePhone(t, gateway)
	withPhone(server, gateway, allowAll())
	long := strings.Repeat("text", 20_000)
	for _, a := range phoneAddresses {
		at := netip.AddrPortFrom(a, 80)
		l, err := phone.listen(t.Context(), at)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go echoAll(l)
		for _, m := range []*machine{server, gateway} {
			m.mustSay(at, long)
			eventually(t, func() error { _, err := m.Echo(within(t, time.Second), a); return err })
		}
	}
	server.echo(server.at(80))
	gateway.echo(gateway.at(80))
	targets := append([]netip.AddrPort{server.at(80), gateway.at(80)}, servers...)
	var open []net.Conn
	for _, to := range targets {
		c, err := phone.dial(waittest.Context(t), "tcp", to)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := exchange(c, long); err != nil {
			t.Fatalf("%s: %v", to, err)
		}
		open = append(open, c)
	}

	withPhone(server, gateway, nil)
	for i, to := range targets {
		if exchange(open[i], "x") == nil {
			t.Errorf("the connection to %s outlives its rule", to)
		}
		if _, err := phone.dial(within(t, 200*time.Millisecond), "tcp", to); err == nil {
			t.Errorf("%s is reached without a rule", to)
		}
	}
	for _, m := range []*machine{server, gateway} {
		if m.says(within(t, 200*time.Millisecond), netip.AddrPortFrom(phoneAddresses[0], 80), "x") == nil {
			t.Errorf("%s reaches the phone without a rule", m.addr4)
		}
	}
}

// Not even where its gateway lets it through.
func TestClientsDoNotSpeakOnTheMeshsOwnPorts(t *testing.T) {
	server, gateway := pair(t, nil, nil)
	withPhone(server, gateway, allowAll())
	gossip, err := server.ListenPacket(server.at(mesh.GossipPort))
	if err != nil {
		t.Fatal(err)
	}
	defer gossip.Close()
	for _, from := range []netip.Addr{phoneAddresses[1], gateway.addr} {
		var p packet.Parsed
		p.Decode(udpPacket(netip.AddrPortFrom(from, 1), server.at(mesh.GossipPort), []byte("x"), header.IPv6MinimumSize+header.UDPMinimumSize+1))
		server.guard.filterInbound(&p, nil, nil)
	}
	if _, from, err := gossip.ReadFrom(make([]byte, 8)); err != nil || from.String() != gateway.at(1).String() {
		t.Errorf("heard %v first: %v", from, err)
	}
}
