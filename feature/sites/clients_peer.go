package sites

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/gateway/clients"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/view"
)

// clientGateway answers peers about this machine's stock WireGuard clients.
type clientGateway struct {
	Key    identity.NodeKey
	View   *view.Cache
	Server *clients.Server
	Router host.Router
	// Public are the addresses of --public.
	Public []string
}

// Prepare implements PeerClientService.
func (g *clientGateway) Prepare(ctx context.Context, req *gatewayv1.PrepareClientRequest) (*gatewayv1.PrepareClientResponse, error) {
	p, _ := peertls.PeerFrom(ctx)
	log, own := g.View.Now().Log, clients.PublicKey(g.Key)
	if t, ok := log.TechnicianOfNode(p.ID); !ok || t.Revoked || !t.Admin {
		return nil, fault.New(fault.Denied, "only an admin's machine may add a client")
	}
	if self, _ := log.Device(g.Key.ID()); !self.IsGateway() {
		return nil, fault.New(fault.Unavailable, "it has not heard yet that it is a gateway").Try("again in a moment").Because("early")
	}
	if n := len(req.GetWireguard()); n != len(own) {
		return nil, fault.New(fault.Invalid, "a WireGuard key has %d bytes, not %d", len(own), n)
	}
	port, err := g.Server.Reserve(ctx)
	if err != nil {
		return nil, err
	}
	endpoints, _ := g.Router.Endpoints()
	interfaces, _ := net.InterfaceAddrs() // without them, every address is taken for a NAT's
	host, nat := hostForClients(g.Public, endpoints, interfaces)
	return &gatewayv1.PrepareClientResponse{
		Wireguard: own[:], NodeKey: clients.NodeKey(g.Key, [32]byte(req.GetWireguard())).Public(),
		Endpoint: net.JoinHostPort(host, strconv.Itoa(int(port))), BehindNat: nat,
	}, nil
}

// hostForClients picks the name or address that the most clients can reach.
func hostForClients(public []string, endpoints []netip.AddrPort, interfaces []net.Addr) (host string, behindNAT bool) {
	if len(public) > 0 {
		host, _, _ = net.SplitHostPort(public[0])
		return host, false
	}
	if len(endpoints) == 0 {
		return "", false
	}
	rank := func(e netip.AddrPort) (n int) {
		if !gateway.IsPublic(e.Addr()) {
			n += 2
		}
		if e.Addr().Is6() {
			n++
		}
		return n
	}
	best := slices.MinFunc(endpoints, func(a, b netip.AddrPort) int { return cmp.Compare(rank(a), rank(b)) }).Addr()
	return best.String(), !slices.ContainsFunc(interfaces, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.IP.Equal(best.AsSlice())
	})
}

// Tunnels implements PeerClientService.
func (g *clientGateway) Tunnels(ctx context.Context, req *gatewayv1.ClientTunnelsRequest) (*gatewayv1.ClientTunnelsResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	technician, ok := g.View.Now().Log.TechnicianOfNode(p.ID)
	detailed := ok && !technician.Revoked || p.ID == g.Key.ID()
	out := &gatewayv1.ClientTunnelsResponse{}
	for _, t := range g.Server.Tunnels() {
		if len(req.GetClient()) > 0 && !bytes.Equal(req.GetClient(), t.ID[:]) {
			continue
		}
		one := &gatewayv1.ClientTunnel{Client: t.ID[:], Connected: t.Connected, Seen: !t.LastHandshake.IsZero()}
		if detailed {
			one.LastHandshake = directory.UnixOrZero(t.LastHandshake)
			one.RxBytes = t.RxBytes
			one.TxBytes = t.TxBytes
		}
		out.Tunnels = append(out.Tunnels, one)
	}
	return out, nil
}

// askAboutClients puts a question to a gateway, which may be this machine.
func (st *Sites) askAboutClients(ctx context.Context, gateway trust.Device, ask func(context.Context, gatewayv1connect.PeerClientServiceClient) error) error {
	if gateway.ID == st.machine.ID {
		return ask(peertls.WithPeer(ctx, peertls.Peer{ID: st.machine.ID}), st.clientGateway())
	}
	c, done := client.NewPeerClients(func(ctx context.Context) (net.Conn, error) { return st.peers.Dial(ctx, gateway) })
	defer done()
	return ask(ctx, c)
}

// clientTunnels asks a gateway about one client, or about all where only is nil.
func (st *Sites) clientTunnels(ctx context.Context, gateway trust.Device, only []byte) (tunnels []*gatewayv1.ClientTunnel, err error) {
	err = st.askAboutClients(ctx, gateway, func(ctx context.Context, c gatewayv1connect.PeerClientServiceClient) error {
		r, err := c.Tunnels(ctx, &gatewayv1.ClientTunnelsRequest{Client: only})
		tunnels = r.GetTunnels()
		return err
	})
	return tunnels, err
}
