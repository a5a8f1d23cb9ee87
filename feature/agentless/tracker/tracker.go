package tracker

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/outbox"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/view"
)

// Storage is a controller's store for the inventories, events and samples that machines report.
type Storage interface {
	Catalog() *catalog.Catalog
	// DeliverSamples gives a batch to the telemetry program, and returns its receipt.
	DeliverSamples(context.Context, *fleetv1.Batch) (*fleetv1.Receipt, error)
}

// Tracker receives polls on a controller, and keeps the table: a row with the state of each device
// without an agent. On other nodes it only forwards requests for a site's map. The zero value is
// ready for Feature.
type Tracker struct {
	// UnableReasonOf returns why the member with the given NodeID cannot poll at all, or "" if it
	// can. It may be nil.
	UnableReasonOf func(node string) string

	storage     Storage
	view        *view.Cache
	caller      caller.Keys
	controllers *controller.Links
	log         *slog.Logger
	// controller is nil except on controllers.
	controller     host.Controller
	sourceIndex    signed.Index
	latestTopology atomic.Pointer[topology]

	mu sync.Mutex
	// config identifies the input from which the next six fields were derived.
	config configVersion
	// devices has one device for each source, by the device's ID. sortedDevices has the same
	// devices, sorted by name.
	devices       map[string]*device
	sortedDevices []*device
	// readers lists the technicians other than admins, with the sources that each may read.
	readers []*fleetv1.Reader
	// allPollers has the NodeID of each poller of any source.
	allPollers map[string]bool
	// lastDocumentTime is when the newest document of any kind was signed.
	lastDocumentTime time.Time
	// setSources has the sources with a device set (the sensors or virtual machines behind a broker
	// or account), by the source's ID.
	setSources map[string]*device

	// formerPollers says when a machine ceased to be a poller of a source.
	formerPollers map[sourcePoller]time.Time
	// unexpectedSince says when a machine first sent a poll for a source of which, as far as this
	// controller knows, it is not a poller. Such polls are deferred for a while, in case the
	// controller is behind. For a removed source the time is zero, so that its polls are dropped at
	// once.
	unexpectedSince map[sourcePoller]time.Time
	// senders are the machines that deliver polls, by NodeID.
	senders map[string]*sender
	// lastLeaderless is when this controller last knew of no leader.
	lastLeaderless time.Time

	table *fleet.Agentless
	// The table's rows for sources were built from tableMembers and tableTopology. From tableDue
	// on, they may be out of date.
	tableMembers   *fleetv1.Roster
	tableTopology  *topology
	tableDue       time.Time
	rebuildLimiter *rate.Limiter
	// The table's rows for device sets were built from the catalogue at setsVersion. They may be
	// out of date from setsDue on, or once a poll has set setsChanged.
	setsVersion uint64
	setsDue     time.Time
	setsChanged bool
	// pairingVersion grows whenever the pairing of virtual machines with members may have changed.
	pairingVersion uint64
}

// Feature returns the tracker as a feature, which keeps reports in storage. Its lanes are the
// queues in which pollers hold their reports until the controllers have them.
func (t *Tracker) Feature(storage Storage) host.Feature {
	// 2,000 interfaces and 1,000 probes come to about 250 kB of samples a minute. Devices are
	// unknown until a poller's backlog has been delivered, so samples go in large batches. The
	// lanes cost other machines nothing, since an outbox has no file for a lane that was never
	// used.
	const reportsInWeek = 7 * 24 * 60 * 20

	t.storage = storage
	return host.Feature{
		Open: t.open, Parts: t.parts, Agentless: t.currentTable, Local: t.localRoutes, Controller: t.controllerRoutes,
		Lanes: []controller.Lane{
			{Lane: outbox.Lane{Name: fleet.PolledSamples, MaxEntries: reportsInWeek, MaxBytes: 1 << 30, BatchSize: 512 << 10}, Receive: t.receiveSamples},
			{Lane: outbox.Lane{Name: fleet.PolledInventories, MaxEntries: reportsInWeek, MaxBytes: 64 << 20}, Receive: t.storeInCatalog},
			{Lane: outbox.Lane{Name: fleet.PolledEvents, MaxEntries: reportsInWeek, MaxBytes: 64 << 20}, Receive: t.receiveEvents},
		},
	}
}

func (t *Tracker) open(h host.Host) {
	t.view = h.Machine.View
	t.caller = h.Caller
	t.controllers = h.Controllers
	t.controller = h.Controller
	t.log = h.Machine.Log.With("part", "tracker")
	t.rebuildLimiter = rate.NewLimiter(rate.Every(minRebuildInterval), rebuildBurst)
	t.formerPollers = map[sourcePoller]time.Time{}
	t.unexpectedSince = map[sourcePoller]time.Time{}
	t.senders = map[string]*sender{}
}

func (t *Tracker) parts() ([]host.Part, error) {
	if t.controller == nil {
		return nil, nil
	}
	return []host.Part{{Name: "links", On: host.OnController, Run: t.keepTopologyCurrent, Optional: true}}, nil
}

func (t *Tracker) controllerRoutes() []controller.Route {
	routeForPeople := func(path string, h http.Handler) controller.Route {
		return controller.Route{Path: path, Access: controller.People, Handler: h}
	}
	recallPath, recall := rpc.Service(agentlessv1connect.RegisterRecallServiceHandler).Handler(recallService{t}, controller.Options()...)
	return []controller.Route{
		routeForPeople(rpc.Service(agentlessv1connect.RegisterStatusServiceHandler).Handler(statusService{t}, controller.Options()...)),
		routeForPeople(rpc.Service(agentlessv1connect.RegisterMapServiceHandler).Handler(mapService{t}, controller.Options()...)),
		{Path: recallPath, Access: controller.Members, Handler: recall},
	}
}

func (t *Tracker) localRoutes(l host.Local) []host.Route {
	return []host.Route{host.Service(rpc.Service(agentlessv1connect.RegisterMapServiceHandler).Handler(localMapService{t}, l.Options()))}
}

// scopeOf returns the set of devices that the sender of the request in ctx may read.
func scopeOf(ctx context.Context, roster *fleet.Roster) fleet.Scope {
	return roster.Scope(rpc.RequestHeader(ctx))
}
