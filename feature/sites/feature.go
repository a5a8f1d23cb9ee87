package sites

import (
	"context"

	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/consensus/trust"
	"warren/feature/sites/resolver"
	"warren/gateway"
	"warren/gateway/clients"
	"warren/gateway/dial"
	"warren/gateway/reach"
	"warren/gateway/subnet"
	"warren/gateway/wake"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/host"
	"warren/node/platform"
	"warren/node/presence"
	"warren/node/records"
	"warren/session"
)

// Sessions is what sites needs of the technician's end of sessions.
type Sessions interface {
	// OpenOnHost opens a session on h through a gateway. The context that it gives ends
	// with the session, and end ends that.
	OpenOnHost(ctx context.Context, gateway trust.Device, h *directory.Host, r client.SessionRequest) (_ context.Context, _ session.Stream, end func(), _ error)
	// ForgetHostKey drops the SSH key that is known of a host, and gives its fingerprint.
	ForgetHostKey(name string) (string, error)
}

// Sites is the feature on one member. The zero value is ready for Feature.
type Sites struct {
	// Invites has to be set before a site is renamed.
	Invites Invites

	machine  *host.Machine
	caller   caller.Keys
	devices  *directory.Devices
	peers    *presence.Tracker
	records  *records.Editor
	tunnel   host.Tunnel
	router   host.Router
	firewall host.Firewall
	sessions Sessions

	exit    *exitChoice
	names   *resolver.Publisher
	clients *clients.Server
	lans    *reach.Monitor
	// subnet is nil in userspace mode.
	subnet *subnet.Forwarder
	// neighbours are the MAC addresses of a gateway's hosts.
	neighbours *wake.Neighbours
}

// Feature is what sites add to a node.
func (st *Sites) Feature(sessions Sessions) host.Feature {
	st.sessions = sessions
	return host.Feature{
		Renaming: st.invitesTo,
		Open:     st.open, Parts: st.parts, Local: st.localRoutes, Peer: st.peerRoutes, Sessions: st.hostKinds,
		Helper: runNamesHelper, Wants: st.wantExit, Gateways: st, Examine: st.examineFirewall,
	}
}

func (st *Sites) open(h host.Host) {
	st.machine = &h.Machine
	st.caller = h.Caller
	st.devices = h.Devices
	st.peers = h.Peers
	st.records = h.Records
	st.tunnel = h.Tunnel
	st.router = h.Router
	st.firewall = h.Firewall
	loopback := st.machine.Options.Loopback
	st.exit = st.openExitChoice(h.Replan)
	st.names = st.openNames()
	st.clients = st.openClients()
	st.neighbours = st.openNeighbours()
	st.lans = reach.New(reach.Config{System: reach.OS{Tunnel: st.router.Device()}, Loopback: loopback})
	st.router.ToClients(st.clients.Deliver)
	if platform.MayBe(trust.RoleGateway) == nil { // else forwarding says so, should its record make it one
		lan := dial.Dialer{Plan: func() gateway.Plan { return st.machine.Plan().Gateway }, Loopback: loopback}
		st.router.Forward(mesh.Forwarder{Dial: lan.Dial, Ping: lan.Ping, InLAN: lan.InLAN, Join: session.Join})
	}
}

func (st *Sites) parts() ([]host.Part, error) {
	return []host.Part{st.subnetPart(), st.routesPart(), st.clientsPart(), st.neighboursPart(), st.namesPart(), st.reachPart(), st.failoverPart()}, nil
}

func (st *Sites) localRoutes(l host.Local) []host.Route {
	return []host.Route{
		host.Service(rpc.Service(gatewayv1connect.RegisterSiteServiceHandler).Handler(siteService{st}, l.Options())),
		host.Service(rpc.Service(gatewayv1connect.RegisterHostServiceHandler).Handler(hostService{st}, l.Options())),
		host.Service(rpc.Service(gatewayv1connect.RegisterClientServiceHandler).Handler(clientService{st}, l.Options())),
		host.Service(rpc.Service(gatewayv1connect.RegisterRoutingServiceHandler).Handler(routingService{st}, l.Options())),
		host.Service(rpc.Service(gatewayv1connect.RegisterNameServiceHandler).Handler(nameService{st}, l.Options())),
	}
}

func (st *Sites) peerRoutes() []host.Route {
	options := host.PeerOptions(host.MaxPeerMessage)
	state := stateService{Key: st.machine.Key, View: st.machine.View, State: st.ownState}
	return []host.Route{
		host.Service(rpc.Service(gatewayv1connect.RegisterPeerHostServiceHandler).Handler(st.hostProber(), options...)),
		host.Service(rpc.Service(gatewayv1connect.RegisterPeerClientServiceHandler).Handler(st.clientGateway(), options...)),
		host.Service(rpc.Service(gatewayv1connect.RegisterStateServiceHandler).Handler(state, options...)),
	}
}
