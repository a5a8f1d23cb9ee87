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

// clientReportTimeout is how long the gateways have to report on their clients.
const clientReportTimeout = 2 * time.Second

// AskAbout asks the clients' gateways for the status of the clients. A gateway's report counts only
// for that gateway's own clients.
func (st *Sites) AskAbout(ctx context.Context, clients []trust.Device) presence.ClientReports {
	byGateway := map[identity.NodeID][]identity.NodeID{}
	for _, d := range clients {
		byGateway[d.Client.Gateway] = append(byGateway[d.Client.Gateway], d.ID)
	}

	ctx, cancel := context.WithTimeout(ctx, clientReportTimeout)
	defer cancel()

	out := presence.ClientReports{}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(presence.LookAtOnce)
	for id, clientIDs := range byGateway {
		g.Go(func() error {
			gateway, _ := st.machine.Trust().Device(id)
			tunnels, err := st.fetchTunnels(ctx, gateway, nil)
			if err != nil {
				return err
			}

			tunnelByClient := map[string]*gatewayv1.ClientTunnel{}
			for _, t := range tunnels {
				tunnelByClient[string(t.GetClient())] = t
			}
			mu.Lock()
			defer mu.Unlock()
			for _, client := range clientIDs {
				// The entry is nil if the gateway has answered but has no tunnel for the client.
				out[client] = tunnelByClient[string(client[:])]
			}
			return nil
		})
	}

	_ = g.Wait() // a gateway that fails leaves its clients unknown
	return out
}

// PingClient sends echo requests to the client d until one is answered or ctx ends. The returned
// path describes the way to the client's gateway.
func (st *Sites) PingClient(ctx context.Context, d trust.Device) (presence.Path, error) {
	if presence.ClientExpired(d) {
		return presence.Path{}, fault.New(fault.Denied, "client %q has expired", d.Name).Try("warren gateway clients set %s --expires 30d", d.Name)
	}

	gateway, _ := st.machine.Trust().Device(d.Client.Gateway)
	noAnswer := presence.Path{ID: d.ID, Reason: "its gateway " + gateway.Name + " does not answer", Said: fault.Said{Code: fault.ClientGatewaySilent, Args: []string{gateway.Name}}}
	path := presence.Path{Online: true, Pong: mesh.Pong{Kind: mesh.PathLAN}}

	// The policy has to let this machine reach the client, and the gateway has to be online.
	if gateway.ID != st.machine.ID {
		peer, err := st.peers.Peer(ctx, gateway)
		// The policy forbids it if it denies the gateway as a peer, or does not route the client's
		// address to the gateway. NotMet returns the error for a machine that this one may not
		// reach.
		if !gateway.Revoked && (fault.KindOf(err) == fault.Denied || err == nil && !slices.Contains(peer.AllowedIPs, netip.PrefixFrom(d.IPv4, 32))) {
			return presence.Path{}, st.peers.NotMet(d)
		}
		if path, _ = st.peers.Reach(ctx, gateway); !path.Online {
			return noAnswer, nil
		}
	}

	for ctx.Err() == nil {
		attemptCtx, cancel := context.WithTimeout(ctx, presence.PingLimit/3)
		rtt, err := st.router.Echo(attemptCtx, d.IPv4)
		if err == nil {
			cancel()
			path.ID = d.ID
			path.Pong.Via = gateway.Name
			path.Pong.RTT = rtt
			return path, nil
		}
		// Wait out the attempt's time, so that an immediate error does not make the loop spin.
		<-attemptCtx.Done()
		cancel()
	}

	noAnswer.Reason = "no answer through its gateway " + gateway.Name
	noAnswer.Said.Code = fault.ClientSilent
	return noAnswer, nil
}
