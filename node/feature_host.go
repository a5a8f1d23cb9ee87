package node

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"warren/api/warren/introduction/v1/introductionv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/auditqueue"
	"warren/internal/power"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/host"
	"warren/node/introduction"
	"warren/node/peertls"
	"warren/node/presence"
	"warren/node/records"
)

// openFeatures connects the features, such as jobs, sessions and monitoring, to the node's core. It
// builds the host.Host, the set of services that features and the core's own handlers may use, and
// opens every feature with it.
func (m *member) openFeatures() {
	features := m.cfg.Features
	self := m.key.ID()
	membership := m.membership()
	// callerKeys decides which local user may sign with the key of this machine's technician.
	callerKeys := caller.Keys{Self: self, Files: m.files, View: m.view, Unlocked: &m.unlocked}
	links := m.links

	// Track which peers are online. Gossip is opened later, so m.gossip is read at each call.
	listPresence := func() []gossip.Member { return m.gossip.Picture() }
	tracking := presence.Config{Self: self, View: m.view, Plan: m.currentPlan, Engine: m.newIntroducer(), Caller: callerKeys, Picture: listPresence}
	if gateways := features.Gateways(); gateways != nil {
		tracking.AskGateways = gateways.AskAbout
	}
	peers := presence.New(tracking)

	// Documents are signed settings that the controllers store. The outbox queues reports to them.
	documentClient := &documents.Client{Caller: callerKeys, View: m.view, Controllers: links, Proposer: m.proposer, Log: m.log.With("part", "api")}
	m.outbox = m.openOutbox()
	m.host = host.Host{
		Machine: host.Machine{
			ID: self, Key: m.key, Mesh: m.mesh, MeshName: membership.MeshName, OwnerUID: membership.OwnerUID, Files: m.files,
			Options: m.cfg.Up, Version: m.cfg.Version, Helper: m.cfg.Helper, SessionChanges: m.cfg.SessionChanges, Started: m.started,
			Proxy: m.proxy, View: m.view, Plan: m.currentPlan, LastRestore: m.auditor.lastRestore, Retention: m.retention, Log: m.log,
		},
		Caller: callerKeys, Peers: peers, Documents: documentClient, Controllers: links,
		Devices: &directory.Devices{View: m.view, Caller: callerKeys, Peers: peers, Documents: documentClient, Controllers: links, BackupStores: features.BackupStores},
		Records: &records.Editor{View: m.view, Proposer: m.proposer, Documents: documentClient, Log: m.log.With("part", "api"), Renaming: features.Renaming},
		Tunnel:  m.engine, Router: m.engine, Firewall: m.engine, LAN: localNetwork{m}, Passed: m.port.Passed(), Console: m.console,
		Outbox: m.outbox, Activity: activity{m.power, m.auditor.queue, m.announceReboot}, Replan: m.converge, Features: features,
	}

	if isController := m.cluster != nil; isController {
		m.controller = m.openControllerHost()
		m.host.Controller = m.controller
		m.host.Restore = m.controller
	}

	for _, f := range features {
		if f.Open != nil {
			f.Open(m.host)
		}
	}
}

// newIntroducer returns the tunnel engine, wrapped so that it requests an introduction while a ping
// or dial waits: a controller tells the peer to ping back, which opens the peer's firewall.
func (m *member) newIntroducer() introduction.Introducer {
	return introduction.Introducer{
		Engine:      m.engine,
		Tunnel:      func() mesh.Config { return m.currentPlan().Tunnels() },
		Controllers: func() []identity.NodeID { return m.view.Now().Log.Controllers() },
	}
}

// featureParts returns the features' parts, the long-running components that the node runs for
// them.
func (m *member) featureParts() (out []host.Part, _ error) {
	for _, f := range m.cfg.Features {
		if f.Parts == nil {
			continue
		}
		parts, err := f.Parts()
		if err != nil {
			return nil, err
		}
		out = append(out, parts...)
	}
	return out, nil
}

// peerPort returns the part that serves peers' requests inside the overlay: the news service, from
// which peers fetch updates of the mesh's state, introductions, and the features' routes.
//
// A peer that the policy connects to this machine reaches all of them. Any other peer is limited:
// it has a tunnel but no rights. If it is in this machine's pool (its gossip group in a large
// mesh), it reaches the news service. If a feature asked for the tunnel, it reaches the routes that
// are marked Limited.
func (m *member) peerPort() host.Part {
	allRoutes := http.NewServeMux()
	limitedRoutes := http.NewServeMux()
	service := api.NewNewsService(m.view, m.gossip.absentMachines)
	service.Facts = m.gossip.peersFacts
	service.Visited = m.gossip.serveVisit
	newsPath, newsHandler := rpc.Service(warrenv1connect.RegisterNewsServiceHandler).Handler(service, host.PeerOptions(maxVisitBytes)...)
	allRoutes.Handle(newsPath, newsHandler)
	allRoutes.Handle(rpc.Service(introductionv1connect.RegisterIntroductionServiceHandler).Handler(m.newIntroducer(), host.PeerOptions(1<<10)...))

	for _, f := range m.cfg.Features {
		if f.Peer == nil {
			continue
		}
		for _, r := range f.Peer() {
			allRoutes.Handle(r.Path, r.Handler)
			if r.Limited {
				limitedRoutes.Handle(r.Path, r.Handler)
			}
		}
	}

	// Access is checked on each request, because a connection may outlast the grant that allowed
	// it.
	routes := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _ := peertls.PeerFrom(r.Context())
		switch current := m.currentPlan(); {
		case !current.IsLimited(from.ID):
			allRoutes.ServeHTTP(w, r)
		case current.Pool.Has(from.ID) && strings.HasPrefix(r.URL.Path, newsPath):
			newsHandler.ServeHTTP(w, r)
		case current.Pool != nil && slices.Contains(current.Pool.Only, from.ID):
			// The pool is the only reason for this peer's tunnel.
			http.NotFound(w, r)
		default:
			limitedRoutes.ServeHTTP(w, r)
		}
	})

	return host.Part{Name: "peer port", Run: func(ctx context.Context) error {
		listener, err := m.engine.Listen(ctx, netip.AddrPortFrom(m.mesh.Address(m.key.ID()), mesh.PeerPort))
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("peer port: %w", err)
		}
		return peertls.Serve(ctx, peertls.Server(routes, m.host.Peers.Identify), listener)
	}}
}

// activity implements host.Activity, through which features keep the machine awake, add events to
// the audit log and announce reboots.
type activity struct {
	*power.Monitor
	queue          *auditqueue.Queue
	announceReboot func() (withdraw func())
}

func (a activity) Note(e auditqueue.Event) { a.queue.Add(e) }

func (a activity) AnnounceReboot() (withdraw func()) { return a.announceReboot() }
