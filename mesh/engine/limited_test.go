package engine

import (
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/mesh"
)

func TestALimitedPeerGetsOnlyToThePeerPort(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	for _, port := range []uint16{mesh.PeerPort, mesh.GossipPort, 2200} {
		b.echo(b.at(port))
		a.mustSay(b.at(port), "before")
	}
	if _, err := a.Echo(waittest.Context(t), b.addr); err != nil {
		t.Fatal(err)
	}
	cfg := b.config(allowAll(), a)
	cfg.Peers[0].Limited = true
	if err := b.Apply(cfg); err != nil {
		t.Fatal(err)
	}
	a.echo(a.at(mesh.PeerPort))
	a.mustSay(b.at(mesh.PeerPort), "there")
	b.mustSay(a.at(mesh.PeerPort), "and back")
	for _, port := range []uint16{mesh.GossipPort, 2200} {
		if a.says(within(t, 300*time.Millisecond), b.at(port), "hello") == nil {
			t.Errorf("it got through to port %d", port)
		}
	}
	if _, err := a.Echo(within(t, 300*time.Millisecond), b.addr); err == nil {
		t.Error("its ping was answered")
	}

	cfg.Peers[0].InPool = true
	if err := b.Apply(cfg); err != nil {
		t.Fatal(err)
	}
	a.mustSay(b.at(mesh.GossipPort), "in its pool")
	if a.says(within(t, 300*time.Millisecond), b.at(2200), "hello") == nil {
		t.Error("a member of its pool got through to port 2200")
	}
}
