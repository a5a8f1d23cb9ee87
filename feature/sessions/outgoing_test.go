package sessions

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/session/broker"
)

func TestRefusalHintNamesTheUser(t *testing.T) {
	t.Parallel()
	for verb, user := range map[string]string{"files": " --user bob", "shell": " --user bob", "forward": ""} {
		for _, code := range []fault.Code{fault.NoGrant, fault.NoGrantVerb, fault.NotMet} {
			err := withRefusalHint(fault.New(fault.Denied, "no").Says(code), "anna", "d", broker.DialConfig{Verb: verb, OSUser: "bob"})
			if hint := fault.Of(err).Hint; hint != "warren policy explain anna d "+verb+user {
				t.Errorf("%s, %s: %q", verb, code, hint)
			}
		}
	}
}

// fakeTunnel has session keys for all members, or for none.
type fakeTunnel struct {
	host.Tunnel
	hasKeys bool
}

func (f fakeTunnel) HasValidKeys(netip.Addr) bool { return f.hasKeys }

// fakeSocket counts the datagrams that are written to it.
type fakeSocket struct {
	net.PacketConn
	written atomic.Int32
}

func (*fakeSocket) LocalAddr() net.Addr { return &net.UDPAddr{IP: net.IPv6loopback, Port: 1} }

func (f *fakeSocket) WriteTo(packet []byte, _ net.Addr) (int, error) {
	f.written.Add(1)
	return len(packet), nil
}

func TestTheEarlyHelloNeedsATunnelWithKeys(t *testing.T) {
	t.Parallel()
	for _, hasKeys := range []bool{false, true} {
		w := hosttest.New(t)
		device := w.MemberAt("web-1", "device", "")
		socket := &fakeSocket{}
		hub, err := broker.NewHub(broker.HubConfig{Socket: socket, AllowCandidate: netip.Addr.IsValid})
		if err != nil {
			t.Fatal(err)
		}
		sessions := &Sessions{machine: &w.Host.Machine, peers: w.Host.Peers, hub: hub, tunnel: fakeTunnel{hasKeys: hasKeys}}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := sessions.dialPeer(ended, device, broker.DialConfig{Key: w.Owner}); err == nil {
			t.Fatal("a session has opened without a network")
		}
		if sentHello := socket.written.Load() > 0; sentHello != hasKeys {
			t.Errorf("the tunnel has keys: %v; a hello was sent: %v", hasKeys, sentHello)
		}
	}
}
