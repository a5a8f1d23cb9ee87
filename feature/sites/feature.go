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

// Sessions is the interface through which this feature opens sessions for the machine's technician.
type Sessions interface {
	// OpenOnHost opens a session on h through a gateway. The returned context ends with the
	// session, and calling end ends the session.
	OpenOnHost(ctx context.Context, gateway trust.Device, h *directory.Host, r client.SessionRequest) (_ context.Context, _ session.Stream, end func(), _ error)
	// ForgetHostKey deletes the stored SSH key of a host, and returns the key's fingerprint.
	ForgetHostKey(name string) (string, error)
}

// Sites is the feature's state on one member. Feature can be called on the zero value.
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

	exit         *exitChoice
	names        *resolver.Publisher
	clientServer *clients.Server
	lanMonitor   *reach.Monitor
	// subnet is nil in userspace mode.
	subnet *subnet.Forwarder
	// neighbours remembers the MAC addresses of a gateway's adopted hosts.
	neighbours *wake.Neighbours
}

// Feature returns everything that this package adds to a node.
func (st *Sites) Feature(sessions Sessions) host.Feature {
	st.sessions = sessions
	return host.Feature{
		Renaming: st.dependentInvites,
		Open:     st.open, Parts: st.parts, Local: st.localRoutes, Peer: st.peerRoutes, Sessions: st.sessionKinds,
		Helper: runNamesHelper, Wants: st.addExitToPlan, Gateways: st, Examine: st.examineFirewall,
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
	st.exit = st.loadExitChoice(h.Replan)
	st.names = st.newNamePublisher()
	st.clientServer = st.newClientServer()
	st.neighbours = st.loadNeighbours()
	st.lanMonitor = reach.New(reach.Config{System: reach.OS{Tunnel: st.router.Device()}, Loopback: loopback})

	st.router.ToClients(st.clientServer.Deliver)
	// On a system that cannot be a gateway, nothing is forwarded. If the machine's record makes it
	// a gateway anyway, checkForwarding reports the problem.
	if platform.MayBe(trust.RoleGateway) == nil {
		dialer := dial.Dialer{Plan: func() gateway.Plan { return st.machine.Plan().Gateway }, Loopback: loopback}
		st.router.Forward(mesh.Forwarder{Dial: dialer.Dial, Ping: dialer.Ping, InLAN: dialer.InLAN, Join: session.Join})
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
		host.Service(rpc.Service(gatewayv1connect.RegisterPeerHostServiceHandler).Handler(st.newHostProber(), options...)),
		host.Service(rpc.Service(gatewayv1connect.RegisterPeerClientServiceHandler).Handler(st.newPeerClientService(), options...)),
		host.Service(rpc.Service(gatewayv1connect.RegisterStateServiceHandler).Handler(state, options...)),
	}
}
