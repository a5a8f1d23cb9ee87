package sessions

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/feature/sessions/forwards"
	"warren/feature/sessions/hostshell"
	"warren/feature/sessions/rescue"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/rawconn"
	"warren/node/records"
	"warren/node/view"
	"warren/session"
	"warren/session/broker"
	"warren/session/holder"
	"warren/session/screen"
	"warren/session/shell"
)

// Gateways is the part of the sites feature that sessions on adopted hosts need.
type Gateways interface {
	// ServesHost reports whether this machine connects to an adopted host at that address.
	ServesHost(netip.Addr) bool
	// GatewayFor chooses the gateway through which a session goes to a host.
	GatewayFor(ctx context.Context, h *directory.Host) (trust.Device, error)
	// FollowHost blocks until another gateway should be used for the host with the given ID, and
	// then returns an error. It returns nil when ctx ends.
	FollowHost(ctx context.Context, gateway trust.Device, id string) error
}

// Recordings is the part of the recordings feature that sessions need.
type Recordings interface {
	// Begin implements broker.Config.Record.
	Begin(session.Request, session.Subject) (broker.Recording, error)
}

// Rooms gives access to the sessions of quick support, so that they can be listed and ended like
// all other sessions.
type Rooms interface {
	Sessions() []*warrenv1.Session
	// EndSession ends the session with the given ID and returns it. It returns nil if there is
	// none.
	EndSession(id session.ID, byAnAdmin bool) *warrenv1.Session
}

// Sessions holds the state of this feature on one member. To use it, call Feature on the zero
// value.
type Sessions struct {
	// Rooms may be nil.
	Rooms Rooms

	machine    *host.Machine
	caller     caller.Keys
	devices    *directory.Devices
	peers      *presence.Tracker
	records    *records.Editor
	tunnel     host.Tunnel
	activity   host.Activity
	gateways   Gateways
	recordings Recordings
	// allKinds returns the kinds of session that all features declare, for this machine and for
	// adopted hosts.
	allKinds func() (own, onHosts []session.Kind)

	hub    *broker.Hub
	broker *broker.Broker
	// screens opens this machine's displays.
	screens screen.Backend
	// terminals are the terminals held on this machine, which outlive their sessions.
	// terminalHosts lists the devices that hold terminals of this node's technician.
	terminals     *shell.Terminals
	terminalHosts *terminalHosts
	opened        *openedSessions
	forwards      *forwards.Table
	neighbour     *rescue.Neighbour
	// hostKeys are the SSH keys of adopted hosts.
	hostKeys *hostshell.Keys
}

// Feature returns the parts, routes and kinds of session that this feature adds to a node.
func (ss *Sessions) Feature(gateways Gateways, recordings Recordings) host.Feature {
	ss.recordings = recordings
	ss.gateways = gateways
	return host.Feature{
		Open: ss.open, Parts: ss.newParts, Local: ss.localRoutes, Peer: ss.peerRoutes, Sessions: ss.sessionKinds, Helper: runHelper, Opener: ss,
	}
}

func (ss *Sessions) open(h host.Host) {
	self := &h.Machine
	ss.machine = self
	ss.caller = h.Caller
	ss.devices = h.Devices
	ss.peers = h.Peers
	ss.records = h.Records
	ss.tunnel = h.Tunnel
	ss.activity = h.Activity
	ss.allKinds = h.Features.Sessions

	ss.terminals = shell.NewTerminals(&holder.Dialer{Socket: self.Files.Dir().HolderSocket(), Helper: self.Helper, HostFiles: self.Options.HostFiles}, self.Log)
	ss.terminalHosts = newTerminalHosts(self.Files)
	ss.opened = newOpenedSessions()
	ss.forwards = ss.newForwardTable()
	ss.neighbour = rescue.NewNeighbour(self, h.LAN)
	ss.hostKeys = &hostshell.Keys{Path: self.Files.HostKeysPath()}
}

// newParts opens the session socket in the overlay, creates the broker, and returns the parts that
// the node runs.
func (ss *Sessions) newParts() ([]host.Part, error) {
	self := ss.machine
	socket, err := ss.tunnel.ListenPacket(netip.AddrPortFrom(self.Mesh.Address(self.ID), mesh.SessionPort))
	if err != nil {
		return nil, fmt.Errorf("session socket: %w", err)
	}

	ss.hub, err = broker.NewHub(broker.HubConfig{Socket: socket, AllowCandidate: self.Mesh.Prefix().Contains, AckPause: time.Millisecond, Log: self.Log})
	if err != nil {
		return nil, err
	}

	own, onHosts := ss.allKinds()
	ss.broker, err = broker.New(broker.Config{
		Key: self.Key, Mesh: self.Mesh, Hub: ss.hub, Kinds: own, HostKinds: onHosts, Serves: ss.gateways.ServesHost,
		Identify: ss.identifyPeer, Audit: ss.onSessionEvent, Record: ss.recordings.Begin, Log: self.Log,
	})
	if err != nil {
		return nil, err
	}

	return []host.Part{
		{Name: "session socket", Run: ss.hub.Run},
		{Name: "sessions", Run: ss.runBroker, Apply: func(_ view.Now, p plan.Plan) error {
			ss.broker.Apply(p.Session)
			return nil
		}},
		{Name: "terminals", Run: ss.terminals.Run, Apply: func(_ view.Now, p plan.Plan) error {
			ss.terminals.Apply(p.Session)
			return nil
		}},
		ss.forwardsPart(),
	}, nil
}

// runBroker runs the broker until ctx ends. It then stops any virtual display, because such a
// display outlasts its sessions.
func (ss *Sessions) runBroker(ctx context.Context) error {
	if screens, ok := ss.screens.(io.Closer); ok {
		defer screens.Close()
	}
	return ss.broker.Run(ctx)
}

func (ss *Sessions) localRoutes(l host.Local) []host.Route {
	return []host.Route{
		host.Service(rpc.Service(warrenv1connect.RegisterSessionServiceHandler).Handler(sessionService{ss}, l.Options())),
		host.Service(rpc.Service(warrenv1connect.RegisterForwardServiceHandler).Handler(forwardService{ss}, l.Options())),
		host.Service(rpc.Service(warrenv1connect.RegisterTerminalServiceHandler).Handler(terminalService{ss}, l.Options())),
		host.Service(rpc.Service(warrenv1connect.RegisterUserServiceHandler).Handler(userService{ss}, l.Options())),
		host.Service(rpc.Service(warrenv1connect.RegisterOversightServiceHandler).Handler(oversight{ss}, l.Options())),
		host.Service(rpc.Service(warrenv1connect.RegisterRescueServiceHandler).Handler(rescueService{ss}, l.Options())),
		rawRoute(l, client.StreamPath, ss.relayStream),
		rawRoute(l, client.AttachPath, ss.relaySideConnection),
	}
}

func (ss *Sessions) peerRoutes() []host.Route {
	options := host.PeerOptions(host.MaxPeerMessage)
	users := newPeerUsers(func() session.Plan { return ss.machine.Plan().Session })
	return []host.Route{
		host.Service(rpc.Service(warrenv1connect.RegisterPeerServiceHandler).Handler(peerService{ss.broker}, options...)),
		{Path: "POST " + client.AttachPath, Handler: rawconn.Handler(peerService{ss.broker}.attachConnection)},
		host.Service(rpc.Service(warrenv1connect.RegisterPeerTerminalServiceHandler).Handler(peerTerminals{ss}, options...)),
		host.Service(rpc.Service(warrenv1connect.RegisterPeerUserServiceHandler).Handler(users, options...)),
		host.Service(rpc.Service(warrenv1connect.RegisterPeerRescueServiceHandler).Handler(ss.neighbour, options...)),
		host.Service(rpc.Service(warrenv1connect.RegisterOversightServiceHandler).Handler(peerOversight{ss: ss}, options...)),
	}
}
