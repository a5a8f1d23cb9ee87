package vulnerabilities

import (
	"context"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/catalog"
	"warren/fleet/feed"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
)

// Storage gives access to a controller's inventories and feeds. It can be used once all features
// are open.
type Storage interface {
	Catalog() *catalog.Catalog
	Feeds() *feed.Store
}

// feature is this package's state on one member.
type feature struct {
	storage     Storage
	machine     *host.Machine
	caller      caller.Keys
	devices     *directory.Devices
	documents   *documents.Client
	controllers *controller.Links
	activity    host.Activity
	imports     importTracker
	// controller is nil unless this member is a controller.
	controller host.Controller
}

// Feature returns the feature, which serves FeedService and AcceptanceService.
func Feature(storage Storage) host.Feature {
	f := &feature{storage: storage}
	return host.Feature{
		Open: f.open, Parts: f.parts, Local: f.localRoutes, Controller: f.controllerRoutes,
		Offboarding: host.Offboarding{Stage: host.WithLibrary, Left: f.listCustomerAcceptances, Signed: f.listTechnicianAcceptances},
	}
}

func (f *feature) open(h host.Host) {
	f.machine = &h.Machine
	f.caller = h.Caller
	f.devices = h.Devices
	f.documents = h.Documents
	f.controllers = h.Controllers
	f.activity = h.Activity
	f.controller = h.Controller
}

func (f *feature) parts() ([]host.Part, error) {
	if f.controller == nil {
		return nil, nil
	}

	inventories := f.storage.Catalog()
	fetch := func(ctx context.Context) error {
		return feed.Fetcher{Store: f.storage.Feeds(), InUse: inventories.FeedsInUse, Proxy: f.machine.Proxy, Loopback: f.machine.Options.Loopback}.Run(ctx)
	}
	return []host.Part{
		{Name: "feeds", On: host.OnController, Run: f.storage.Feeds().Run, Optional: true},
		{Name: "feed downloads", On: host.OnLeader, Run: fetch, Optional: true},
		{Name: "findings", On: host.OnController, Run: inventories.RecordFindings, Optional: true},
	}, nil
}

func (f *feature) localRoutes(l host.Local) []host.Route {
	return []host.Route{
		host.Service(rpc.Service(fleetv1connect.RegisterFeedServiceHandler).Handler(localFeedService{f}, l.Options(), rpc.ReadLimit(feed.MaxMessage))),
		host.Service(rpc.Service(fleetv1connect.RegisterAcceptanceServiceHandler).Handler(acceptanceService{f}, l.Options())),
	}
}

func (f *feature) controllerRoutes() []controller.Route {
	service := rpc.Service(fleetv1connect.RegisterFeedServiceHandler)
	_, listHandler := service.Handler(controllerFeedService{feature: f}, controller.Options()...)
	_, putHandler := service.Handler(controllerFeedService{feature: f}, fault.Conversion(), rpc.ReadLimit(feed.MaxMessage))
	peerPath, peerHandler := f.storage.Feeds().PeerHandler()
	return []controller.Route{
		{Path: fleetv1connect.FeedServiceListProcedure, Access: controller.People, Handler: listHandler},
		{Path: fleetv1connect.FeedServicePutProcedure, Access: controller.Admins, Handler: putHandler},
		{Path: peerPath, Access: controller.Controllers, Handler: peerHandler},
	}
}
