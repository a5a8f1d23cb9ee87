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
	// CannotPoll returns why the member with a NodeID cannot poll at all, or "" if it can. It may
	// be nil.
	CannotPoll func(node string) string

	storage     Storage
	view        *view.Cache
	caller      caller.Keys
	controllers *controller.Links
	log         *slog.Logger
	// controller is nil except on controllers.
	controller     host.Controller
	index          signed.Index
	latestTopology atomic.Pointer[topology]

	mu sync.Mutex
	// basis is the input from which the next six fields were derived.
	basis basis
	// devices has one device for each source, by the device's ID. ordered has the same, by name.
	devices map[string]*device
	ordered []*device
	// readers are the technicians who are no admins, with the sources that each may read.
	readers []*fleetv1.Reader
	// allPollers has the NodeID of each poller of any source.
	allPollers map[string]bool
	// newestDocument is when the newest document of any kind was signed.
	newestDocument time.Time
	// setSources are the sources that have a device set, by the source's ID.
	setSources map[string]*device

	// formerPollers says when a machine ceased to be a poller of a source.
	formerPollers map[sourcePoller]time.Time
	// doubtedSince says since when a machine's unexpected polls of a source have waited. For a
	// removed source it is the zero time, so that such polls do not wait.
	doubtedSince map[sourcePoller]time.Time
	// senders are the machines that deliver polls, by NodeID.
	senders map[string]*sender
	// lastLeaderless is when this controller last knew of no leader.
	lastLeaderless time.Time

	table *fleet.Agentless
	// The rows of the sources were built from tableMembers and tableTopology. From tableDue on they
	// may be out of date.
	tableMembers  *fleetv1.Roster
	tableTopology *topology
	tableDue      time.Time
	rebuilds      *rate.Limiter
	// The rows of the device sets were built from the catalogue at setsVersion. They may be out of
	// date from setsDue on, and once a poll has set setsChanged.
	setsVersion uint64
	setsDue     time.Time
	setsChanged bool
	// virtualVersion grows whenever the pairing of virtual machines with members may have changed.
	virtualVersion uint64
}

// Feature returns the tracker as a feature, which keeps reports in storage.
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
	t.log = h.Machine.Log.With("part", "tracker")
	t.rebuilds = rate.NewLimiter(rate.Every(rebuildEvery), rebuildBurst)
	t.formerPollers = map[sourcePoller]time.Time{}
	t.doubtedSince = map[sourcePoller]time.Time{}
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

// scopeOf returns what the sender of the request in ctx may read.
func scopeOf(ctx context.Context, roster *fleet.Roster) fleet.Scope {
	return roster.Scope(rpc.RequestHeader(ctx))
}
