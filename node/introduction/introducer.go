package introduction

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	introductionv1 "warren/api/warren/introduction/v1"
	"warren/api/warren/introduction/v1/introductionv1connect"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/presence"
)

// A stateful firewall admits a peer's packets only after its own machine has sent one to that peer.
// A relay normally tells a machine when to do so. In a mesh without a relay a controller does, and
// that is called an introduction:
//
//  1. A gets no response from B, and calls Introduce on the controllers.
//  2. A controller calls PingBack on B.
//  3. B pings A, which opens B's firewall for A.

const (
	// askAfter is how long a peer may be silent before the controllers are asked.
	askAfter = 300 * time.Millisecond
	// attemptTime is how long one introduction lasts.
	attemptTime = 2 * time.Second
)

// Introducer plays all three roles. It wraps the tunnel engine so that Ping and Dial ask for
// introductions while they wait, and it implements IntroductionService. Any goroutine may call it.
type Introducer struct {
	Engine presence.Engine
	// Tunnel returns the tunnel's current configuration, with all peers.
	Tunnel      func() mesh.Config
	Controllers func() []identity.NodeID
}

// Ping implements presence.Engine.
func (in Introducer) Ping(ctx context.Context, id identity.NodeID) (mesh.Pong, error) {
	stop := in.askWhileWaiting(ctx, func(p mesh.Peer) bool { return p.ID == id })
	defer stop()
	return in.Engine.Ping(ctx, id)
}

// Dial implements presence.Engine.
func (in Introducer) Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	stop := in.askWhileWaiting(ctx, func(p mesh.Peer) bool { return slices.Contains(p.Addresses, to.Addr()) })
	defer stop()
	return in.Engine.Dial(ctx, network, to)
}

// askWhileWaiting asks for introductions to the wanted peer until stop is called.
func (in Introducer) askWhileWaiting(ctx context.Context, isTarget func(mesh.Peer) bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		if !retry.Pause(ctx, askAfter) {
			return
		}

		tunnel := in.Tunnel()
		if len(tunnel.Relays) > 0 { // a relay makes introductions unnecessary
			return
		}
		index := slices.IndexFunc(tunnel.Peers, isTarget)
		if index < 0 {
			return
		}

		peer := tunnel.Peers[index].ID
		for _, controller := range in.Controllers() {
			if controller != tunnel.Self && controller != peer {
				asking.Go(func() { in.askController(ctx, controller, peer) })
			}
		}
	})

	return func() {
		cancel()
		asking.Wait()
	}
}

// askController repeatedly asks one controller for an introduction to peer. It gives up at the
// first error, such as from a controller that is down or too old.
func (in Introducer) askController(ctx context.Context, controller, peer identity.NodeID) {
	service := in.newClient(ctx, controller)
	for {
		_, err := service.Introduce(ctx, &introductionv1.IntroduceRequest{Node: peer[:]})
		if err != nil || !retry.Pause(ctx, askAfter) {
			return
		}
	}
}

// newClient returns a client whose connection ends with ctx, even in the middle of a call.
func (in Introducer) newClient(ctx context.Context, member identity.NodeID) introductionv1connect.IntroductionServiceClient {
	to := netip.AddrPortFrom(in.Tunnel().Mesh.Address(member), mesh.PeerPort)
	dial := func(context.Context) (net.Conn, error) {
		conn, err := in.Engine.Dial(ctx, "tcp", to)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	}

	service, _ := client.PeerService(dial, introductionv1connect.NewIntroductionServiceClient)
	return service
}

// Introduce runs on a controller, and asks the member named in r to ping the calling member.
// Neither its response nor its duration reveals whether the named member is up, since that member
// may belong to another customer.
func (in Introducer) Introduce(ctx context.Context, r *introductionv1.IntroduceRequest) (*introductionv1.IntroduceResponse, error) {
	caller, known := peertls.PeerFrom(ctx)
	if !known || !slices.Contains(in.Controllers(), in.Tunnel().Self) {
		return nil, fault.New(fault.Denied, "only controllers introduce members to each other").Try("warren status")
	}

	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	service := in.newClient(ctx, nodeID(r.GetNode()))
	_, _ = service.PingBack(ctx, &introductionv1.PingBackRequest{Node: caller.ID[:]})
	<-ctx.Done() // always take the full time, whatever the result
	return &introductionv1.IntroduceResponse{}, nil
}

// PingBack pings the member named in r, at the request of a controller.
func (in Introducer) PingBack(ctx context.Context, r *introductionv1.PingBackRequest) (*introductionv1.PingBackResponse, error) {
	caller, _ := peertls.PeerFrom(ctx) // no controller has the zero ID
	if !slices.Contains(in.Controllers(), caller.ID) {
		return nil, fault.New(fault.Denied, "only controllers introduce members to each other").Try("warren status")
	}

	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	_, _ = in.Engine.Ping(ctx, nodeID(r.GetNode())) // sending it has opened the firewall, whatever the answer
	return &introductionv1.PingBackResponse{}, nil
}

func nodeID(raw []byte) (id identity.NodeID) {
	copy(id[:], raw)
	return id
}
