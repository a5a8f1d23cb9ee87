package introduction

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	introductionv1 "warren/api/warren/introduction/v1"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// fakeEngine is a tunnel in which nobody answers.
type fakeEngine struct {
	pinged  chan identity.NodeID
	dialled chan netip.Addr
}

func (e fakeEngine) Ping(_ context.Context, id identity.NodeID) (mesh.Pong, error) {
	e.pinged <- id
	<-time.After(time.Second)
	return mesh.Pong{}, context.DeadlineExceeded
}

func (e fakeEngine) Dial(_ context.Context, _ string, to netip.AddrPort) (net.Conn, error) {
	e.dialled <- to.Addr()
	return nil, net.ErrClosed
}

// The first bytes of the members' IDs.
const (
	controller = iota + 1
	device
	store
)

func newIntroducer(self byte, relays ...mesh.Relay) (Introducer, fakeEngine) {
	engine := fakeEngine{make(chan identity.NodeID, 10), make(chan netip.Addr, 10)}
	tunnel := mesh.Config{Self: identity.NodeID{self}, Peers: []mesh.Peer{{ID: identity.NodeID{store}}}, Relays: relays}
	return Introducer{
		Engine:      engine,
		Tunnel:      func() mesh.Config { return tunnel },
		Controllers: func() []identity.NodeID { return []identity.NodeID{{controller}} },
	}, engine
}

func calledBy(t *testing.T, member byte) context.Context {
	return peertls.WithPeer(t.Context(), peertls.Peer{ID: identity.NodeID{member}})
}

func TestControllersAreAskedWhereThereIsNoRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, relays := range map[int][]mesh.Relay{1: nil, 0: {{Name: "hq"}}} {
			in, engine := newIntroducer(device, relays...)
			_, _ = in.Ping(t.Context(), identity.NodeID{store})
			if len(engine.dialled) != want {
				t.Errorf("with %d relays, %d controllers were asked", len(relays), len(engine.dialled))
			}
		}
	})
}

func TestOnlyControllersIntroduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, engine := newIntroducer(device)
		if _, err := in.Introduce(calledBy(t, store), &introductionv1.IntroduceRequest{}); fault.KindOf(err) != fault.Denied {
			t.Errorf("a device introduces: %v", err)
		}

		request := &introductionv1.PingBackRequest{Node: []byte{store}}
		if _, err := in.PingBack(calledBy(t, store), request); fault.KindOf(err) != fault.Denied || len(engine.pinged) > 0 {
			t.Errorf("a device pings for another: %v", err)
		}
		if _, err := in.PingBack(calledBy(t, controller), request); err != nil || <-engine.pinged != (identity.NodeID{store}) {
			t.Errorf("a device does not ping for a controller: %v", err)
		}
	})
}

func TestAnIntroductionHidesThatTheOtherMemberIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, engine := newIntroducer(controller)
		began := time.Now()
		_, err := in.Introduce(calledBy(t, device), &introductionv1.IntroduceRequest{Node: []byte{store}})
		if err != nil || time.Since(began) != attemptTime || len(engine.dialled) != 1 {
			t.Errorf("after %s and %d dials: %v", time.Since(began), len(engine.dialled), err)
		}
	})
}

func TestOnlyALargeMeshWithoutARelaySendsKeepalives(t *testing.T) {
	for name, c := range map[string]struct {
		tunnel mesh.Config
		want   int
	}{
		"small":              {mesh.Config{}, 0},
		"large":              {mesh.Config{Large: true}, 3},
		"large with a relay": {mesh.Config{Large: true, Relays: []mesh.Relay{{Name: "hq"}}}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			in, engine := newIntroducer(device)
			in.Tunnel = func() mesh.Config { return c.tunnel }
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if err := in.KeepFirewallOpen(ctx); err != nil || len(engine.pinged) != c.want {
				t.Errorf("%s: %d pings in two minutes, and the error %v", name, len(engine.pinged), err)
			}
		})
	}
}
