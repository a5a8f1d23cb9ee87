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

// Storage is where a controller keeps what machines report.
type Storage interface {
	Catalog() *catalog.Catalog
	// DeliverSamples gives a batch to the telemetry program, and returns its receipt.
	DeliverSamples(context.Context, *fleetv1.Batch) (*fleetv1.Receipt, error)
}

// Tracker is the feature for one node. The zero value is ready.
type Tracker struct {
	// CannotPoll says why the member with a NodeID cannot poll at all, or nothing. It may be nil.
	CannotPoll func(node string) string

	storage     Storage
	view        *view.Cache
	caller      caller.Keys
	controllers *controller.Links
	log         *slog.Logger
	// controller is nil except on controllers.
	controller host.Controller
	index      signed.Index
	topology   atomic.Pointer[topology]

	mu sync.Mutex
	// What follows from basis: the devices by ID and by name, all their pollers, their readers,
	// and when the newest document was signed.
	devices map[string]*device
	ordered []*device
	readers []*fleetv1.Reader
	pollers map[string]bool
	signed  time.Time
	basis   basis
	// withMany are the sources that have many devices, by the source's ID.
	setSources map[string]*device
	// former is until when a machine was a poller of a source, and doubted since when its
	// polls of a source have waited. The zero time stands for a source that was removed.
	former, doubted map[duty]time.Time
	senders         map[string]*sender
	// leaderless is when this controller last knew of no leader.
	leaderless time.Time

	table *fleet.Agentless
	// The table was made of members and links. From due on it may be wrong.
	members  *fleetv1.Roster
	links    *topology
	due      time.Time
	rebuilds *rate.Limiter
	// The devices of sources with many were made of the catalogue at manyVersion. They may be
	// wrong from manyDue on, and once a poll has set manyChanged.
	setsVersion uint64
	setsDue     time.Time
	setsChanged bool
	// virtualVersion counts the changes of what links virtual machines with members.
	virtualVersion uint64
}

// Feature is the tracker, which stores through storage.
func (t *Tracker) Feature(storage Storage) host.Feature {
	// 2,000 interfaces and 1,000 probes come to about 250 kB of samples a minute. Devices are
	// unknown until a backlog is through, so it goes in large batches. An outbox has no file
	// for a lane that was never used.
	const reportsInWeek = 7 * 24 * 60 * 20
	t.storage = storage
	return host.Feature{
		Open: t.open, Parts: t.parts, Agentless: t.agentless, Local: t.localRoutes, Controller: t.controllerRoutes,
		Lanes: []controller.Lane{
			{Lane: outbox.Lane{Name: fleet.PolledSamples, MaxEntries: reportsInWeek, MaxBytes: 1 << 30, Batch: 512 << 10}, Receive: t.receiveSamples},
			{Lane: outbox.Lane{Name: fleet.PolledInventories, MaxEntries: reportsInWeek, MaxBytes: 64 << 20}, Receive: t.receiveStored},
			{Lane: outbox.Lane{Name: fleet.PolledEvents, MaxEntries: reportsInWeek, MaxBytes: 64 << 20}, Receive: t.receiveEvents},
		},
	}
}

func (t *Tracker) open(h host.Host) {
	t.view = h.Machine.View
	t.caller = h.Caller
	t.controllers = h.Controllers
	t.controller = h.Controller
	t.log, t.rebuilds = h.Machine.Log.With("part", "tracker"), rate.NewLimiter(rate.Every(rebuildEvery), rebuildBurst)
	t.former = map[duty]time.Time{}
	t.doubted = map[duty]time.Time{}
	t.senders = map[string]*sender{}
}

func (t *Tracker) parts() ([]host.Part, error) {
	if t.controller == nil {
		return nil, nil
	}
	return []host.Part{{Name: "links", On: host.OnController, Run: t.followLinks, Optional: true}}, nil
}

func (t *Tracker) controllerRoutes() []controller.Route {
	people := func(path string, h http.Handler) controller.Route {
		return controller.Route{Path: path, Access: controller.People, Handler: h}
	}
	path, recall := rpc.Service(agentlessv1connect.RegisterRecallServiceHandler).Handler(recallService{t}, controller.Options()...)
	return []controller.Route{
		people(rpc.Service(agentlessv1connect.RegisterStatusServiceHandler).Handler(statusService{t}, controller.Options()...)),
		people(rpc.Service(agentlessv1connect.RegisterMapServiceHandler).Handler(mapService{t}, controller.Options()...)),
		{Path: path, Access: controller.Members, Handler: recall},
	}
}

func (t *Tracker) localRoutes(l host.Local) []host.Route {
	return []host.Route{host.Service(rpc.Service(agentlessv1connect.RegisterMapServiceHandler).Handler(localMapService{t}, l.Options()))}
}

// scopeOf is what the sender of the request of ctx may read.
func scopeOf(ctx context.Context, roster *fleet.Roster) fleet.Scope {
	return roster.Scope(rpc.RequestHeader(ctx))
}
