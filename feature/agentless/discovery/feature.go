package discovery

import (
	"context"
	"sync"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/feature/agentless/sources"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/host"
	"warren/node/presence"
)

// Sources has the methods of sources.Sources that discovery needs.
type Sources interface {
	List(ctx context.Context, name string) ([]sources.Listed, error)
	Taken(context.Context) (func(name string) bool, error)
	Save(context.Context, *agentlessv1.SaveRequest) (*agentlessv1.SourceStatus, error)
	Remove(ctx context.Context, name string, dryRun bool) (*agentlessv1.SourceStatus, error)
	PollOnce(ctx context.Context, draft *agentlessv1.Source, secret []byte) (*agentlessv1.TryResponse, error)
	PollStored(ctx context.Context, name string) (*agentlessv1.TryResponse, error)
}

// Discovery is the feature that sweeps (scans) subnets for hosts. On an admin's node it serves the
// commands, on a poller it keeps the results, and on a controller it forwards requests between the
// two. Set Sources before calling Feature.
type Discovery struct {
	Sources Sources

	machine     host.Machine
	caller      caller.Keys
	devices     *directory.Devices
	peers       *presence.Tracker
	controllers *controller.Links
	outbox      fleet.Outbox

	// fileMu is held while a sweep is merged into its file.
	fileMu sync.Mutex
}

// Feature serves DiscoveryService and SweepService.
func (d *Discovery) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			d.machine = h.Machine
			d.caller = h.Caller
			d.devices = h.Devices
			d.peers = h.Peers
			d.controllers = h.Controllers
			d.outbox = h.Outbox
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(agentlessv1connect.RegisterDiscoveryServiceHandler).Handler(service{d}, l.Options()))}
		},
		Peer: func() []host.Route {
			return []host.Route{host.Service(rpc.Service(agentlessv1connect.RegisterSweepServiceHandler).Handler(pollerSweepService{d}, host.PeerOptions(host.MaxPeerMessage)...))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(agentlessv1connect.RegisterSweepServiceHandler).Handler(controllerSweepService{d}, controller.Options()...)
			return []controller.Route{{Path: path, Access: controller.Admins, Handler: handler}}
		},
	}
}

// service implements DiscoveryService.
type service struct{ discovery *Discovery }

// surveyForAdmin calls newSurvey if the caller is an admin, and returns an error otherwise.
func (svc service) surveyForAdmin(ctx context.Context, site string) (*survey, error) {
	if _, err := svc.discovery.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	return svc.discovery.newSurvey(ctx, site)
}
