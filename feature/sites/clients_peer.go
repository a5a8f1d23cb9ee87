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

// peerClientService runs on a gateway, and answers peers' requests about its stock WireGuard
// clients.
type peerClientService struct {
	Key    identity.NodeKey
	View   *view.Cache
	Server *clients.Server
	Router host.Router
	// Public holds the addresses that were given with --public.
	Public []string
}

// Prepare implements PeerClientService.
func (g *peerClientService) Prepare(ctx context.Context, req *gatewayv1.PrepareClientRequest) (*gatewayv1.PrepareClientResponse, error) {
	peer, _ := peertls.PeerFrom(ctx)
	log, gatewayKey := g.View.Now().Log, clients.PublicKey(g.Key)
	if t, ok := log.TechnicianOfNode(peer.ID); !ok || t.Revoked || !t.Admin {
		return nil, fault.New(fault.Denied, "only an admin's machine may add a client")
	}
	if self, _ := log.Device(g.Key.ID()); !self.IsGateway() {
		return nil, fault.New(fault.Unavailable, "it has not heard yet that it is a gateway").Try("again in a moment").Because("early")
	}
	if n := len(req.GetWireguard()); n != len(gatewayKey) {
		return nil, fault.New(fault.Invalid, "a WireGuard key has %d bytes, not %d", len(gatewayKey), n)
	}

	port, err := g.Server.Reserve(ctx)
	if err != nil {
		return nil, err
	}

	endpoints, _ := g.Router.Endpoints()
	interfaces, _ := net.InterfaceAddrs() // on failure, the gateway counts as behind NAT
	host, behindNAT := hostForClients(g.Public, endpoints, interfaces)
	return &gatewayv1.PrepareClientResponse{
		Wireguard: gatewayKey[:], NodeKey: clients.NodeKey(g.Key, [32]byte(req.GetWireguard())).Public(),
		Endpoint: net.JoinHostPort(host, strconv.Itoa(int(port))), BehindNat: behindNAT,
	}, nil
}

// hostForClients picks the gateway's name or address that the most clients can reach. A --public
// address comes first. Among the endpoints, public ones come before private ones, and IPv4 before
// IPv6. behindNAT is true if the chosen endpoint is on none of the machine's interfaces.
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

// Tunnels implements PeerClientService. Only technicians' machines and the gateway itself get
// handshake times and byte counts.
func (g *peerClientService) Tunnels(ctx context.Context, req *gatewayv1.ClientTunnelsRequest) (*gatewayv1.ClientTunnelsResponse, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	technician, ok := g.View.Now().Log.TechnicianOfNode(peer.ID)
	showDetails := ok && !technician.Revoked || peer.ID == g.Key.ID()

	out := &gatewayv1.ClientTunnelsResponse{}
	for _, t := range g.Server.Tunnels() {
		if len(req.GetClient()) > 0 && !bytes.Equal(req.GetClient(), t.ID[:]) {
			continue
		}
		tunnel := &gatewayv1.ClientTunnel{Client: t.ID[:], Connected: t.Connected, Seen: !t.LastHandshake.IsZero()}
		if showDetails {
			tunnel.LastHandshake = directory.UnixOrZero(t.LastHandshake)
			tunnel.RxBytes = t.RxBytes
			tunnel.TxBytes = t.TxBytes
		}
		out.Tunnels = append(out.Tunnels, tunnel)
	}
	return out, nil
}

// callClientGateway runs call with a connection to the PeerClientService of a gateway, which may be
// this machine.
func (st *Sites) callClientGateway(ctx context.Context, gateway trust.Device, call func(context.Context, gatewayv1connect.PeerClientServiceClient) error) error {
	if gateway.ID == st.machine.ID {
		return call(peertls.WithPeer(ctx, peertls.Peer{ID: st.machine.ID}), st.newPeerClientService())
	}
	c, done := client.NewPeerClients(func(ctx context.Context) (net.Conn, error) { return st.peers.Dial(ctx, gateway) })
	defer done()
	return call(ctx, c)
}

// fetchTunnels asks a gateway for the tunnel of one client, or for all its tunnels if clientID is
// nil.
func (st *Sites) fetchTunnels(ctx context.Context, gateway trust.Device, clientID []byte) (tunnels []*gatewayv1.ClientTunnel, err error) {
	err = st.callClientGateway(ctx, gateway, func(ctx context.Context, c gatewayv1connect.PeerClientServiceClient) error {
		r, err := c.Tunnels(ctx, &gatewayv1.ClientTunnelsRequest{Client: clientID})
		tunnels = r.GetTunnels()
		return err
	})
	return tunnels, err
}
