package sites

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/presence"
)

// reportWait is how long gateways have to tell of their clients.
const reportWait = 2 * time.Second

// AskAbout asks the gateways of some clients. Each is believed about its own only.
func (st *Sites) AskAbout(ctx context.Context, clients []trust.Device) presence.ClientReports {
	byGateway := map[identity.NodeID][]identity.NodeID{}
	for _, d := range clients {
		byGateway[d.Client.Gateway] = append(byGateway[d.Client.Gateway], d.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	out := presence.ClientReports{}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(presence.LookAtOnce)
	for id, own := range byGateway {
		g.Go(func() error {
			gateway, _ := st.machine.Trust().Device(id)
			tunnels, err := st.clientTunnels(ctx, gateway, nil)
			if err != nil {
				return err
			}
			told := map[string]*gatewayv1.ClientTunnel{}
			for _, t := range tunnels {
				told[string(t.GetClient())] = t
			}
			mu.Lock()
			defer mu.Unlock()
			for _, client := range own {
				out[client] = told[string(client[:])]
			}
			return nil
		})
	}
	_ = g.Wait() // a gateway that fails leaves its clients unknown
	return out
}

// PingClient sends echo requests until one is answered or ctx ends. The path is the
// one to the client's gateway.
func (st *Sites) PingClient(ctx context.Context, d trust.Device) (presence.Path, error) {
	if presence.ClientExpired(d) {
		return presence.Path{}, fault.New(fault.Denied, "client %q has expired", d.Name).Try("warren gateway clients set %s --expires 30d", d.Name)
	}
	gateway, _ := st.machine.Trust().Device(d.Client.Gateway)
	silent := presence.Path{ID: d.ID, Reason: "its gateway " + gateway.Name + " does not answer", Said: fault.Said{Code: fault.ClientGatewaySilent, Args: []string{gateway.Name}}}
	path := presence.Path{Online: true, Pong: mesh.Pong{Kind: mesh.PathLAN}}
	if gateway.ID != st.machine.ID {
		peer, err := st.peers.Peer(ctx, gateway)
		if !gateway.Revoked && (fault.KindOf(err) == fault.Denied || err == nil && !slices.Contains(peer.AllowedIPs, netip.PrefixFrom(d.IPv4, 32))) {
			return presence.Path{}, st.peers.NotMet(d)
		}
		if path, _ = st.peers.Reach(ctx, gateway); !path.Online {
			return silent, nil
		}
	}
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, presence.PingLimit/3)
		rtt, err := st.router.Echo(attempt, d.IPv4)
		if err == nil {
			cancel()
			path.ID = d.ID
			path.Pong.Via = gateway.Name
			path.Pong.RTT = rtt
			return path, nil
		}
		<-attempt.Done()
		cancel()
	}
	silent.Reason = "no answer through its gateway " + gateway.Name
	silent.Said.Code = fault.ClientSilent
	return silent, nil
}
