package monitoring

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/feature/internal/embedded"
	"warren/feature/monitoring/program"
	"warren/feature/monitoring/settings"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/feed"
	"warren/fleet/inventory"
	"warren/fleet/metrics"
	"warren/fleet/outbox"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/presence"
	"warren/node/records"
)

// Jobs is the part of the jobs feature that monitoring needs.
type Jobs interface {
	// Samples returns the states of this machine's checks. Complaints returns the messages of the
	// checks that fail.
	Samples() []fleet.Sample
	Complaints() map[string]string
	// Unstored returns the reasons why this controller cannot store job results, if any.
	Unstored() []string
}

// Backups is the part of the backups feature that monitoring needs on a controller.
type Backups interface {
	// Alerts lists the alerts of all backup plans. Conditions returns the state of the plans on
	// each machine, by NodeID.
	Alerts(now time.Time) []report.BackupAlert
	Conditions(now time.Time) map[string][]report.Backup
	// Unplanned returns the NodeIDs of the servers that no plan covers.
	Unplanned(now time.Time) map[string]bool
}

// monitor is the state of the monitoring feature on one member.
type monitor struct {
	machine        *host.Machine
	caller         caller.Keys
	devices        *directory.Devices
	peers          *presence.Tracker
	documents      *documents.Client
	settings       settings.Editor
	controllers    *controller.Links
	tunnel         host.Tunnel
	jobs           Jobs
	backups        Backups
	telemetryImage *embedded.Image

	inventory *inventory.Collector
	metrics   http.Handler
	// sampler is nil on a private machine.
	sampler *metrics.Sampler

	longWindowCache longWindowCache
	failureCache    failureCache

	// The following fields are set only on controllers.
	controller     host.Controller
	catalog        *catalog.Catalog
	feeds          *feed.Store
	telemetry      *program.Supervisor
	registerDigest atomic.Pointer[fleetv1.RegisterDigest]
}

// Storage gives other features access to the reports that a controller stores. It can be used once
// the feature is open.
type Storage struct{ m *monitor }

// Catalog returns the store of inventories and events.
func (s Storage) Catalog() *catalog.Catalog { return s.m.catalog }

// Feeds returns the store of security advisories.
func (s Storage) Feeds() *feed.Store { return s.m.feeds }

// HTTPClient returns a client for the routes of this controller's catalogue and telemetry program.
// Its requests skip the access checks, and must name their caller in fleet.CallerHeader or set
// fleet.UnfilteredHeader.
func (s Storage) HTTPClient() *http.Client { return s.m.controller.Unguarded() }

// DeliverSamples gives a batch to the telemetry program.
func (s Storage) DeliverSamples(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	return s.m.telemetry.Deliver(ctx, batch)
}

// Hardware returns the hardware that a device last reported, or nil.
func (s Storage) Hardware(device string) *fleetv1.Hardware {
	return s.m.catalog.Summary(device).GetInventory().GetHardware()
}

// ApplyRegister passes a digest of the register to the telemetry program. It does not wait for the
// program.
func (s Storage) ApplyRegister(d *fleetv1.RegisterDigest) {
	s.m.registerDigest.Store(d)
	s.m.telemetry.ApplyRegister(d)
}

// Critical reports whether the register's latest digest marks a device as critical. known is false
// until the first digest has arrived.
func (s Storage) Critical(device string) (critical, known bool) {
	d := s.m.registerDigest.Load()
	return d.GetImpacts()[device].GetCritical(), d != nil
}

// Feature returns the monitoring feature for one node, and the Storage through which other features
// use it.
func Feature(jobs Jobs, backups Backups, telemetry *embedded.Image) (host.Feature, Storage) {
	const minutesInWeek = 7 * 24 * 60
	m := &monitor{jobs: jobs, backups: backups, telemetryImage: telemetry}
	return host.Feature{
		Open: m.open, Parts: m.parts, Local: m.localRoutes, Peer: m.peerRoutes, Controller: m.controllerRoutes, Problems: m.deliveryProblems,
		Lanes: []controller.Lane{
			{Lane: outbox.Lane{Name: fleet.Samples, MaxEntries: minutesInWeek, MaxBytes: 32 << 20}, Receive: m.receiveSamples},
			{Lane: outbox.Lane{Name: fleet.Inventory, MaxEntries: 1, MaxBytes: outbox.MaxEntry}, Receive: m.receiveInCatalog, Private: true},
			{Lane: outbox.Lane{Name: fleet.Packages, MaxEntries: 1, MaxBytes: outbox.MaxEntry}, Receive: m.receiveInCatalog},
			{Lane: outbox.Lane{Name: fleet.Events, MaxEntries: 20_000, MaxBytes: 8 << 20}, Receive: m.receiveInCatalog},
		},
		Documents:   map[string]host.DocumentKind{fleet.ReceiversDocument: m.settings.ReceiversKind()},
		Offboarding: host.Offboarding{Stage: host.WithLibrary, Left: m.settings.Left, Signed: m.settings.Signed},
		Renaming:    m.settings.Dependents,
		RenamingUnfiltered: func(_ context.Context, r records.Rename) ([]records.Dependent, error) {
			return m.settings.DependentsIn(m.controller.Refresh(), r)
		},
		LastSeen: func(node string) time.Time { return m.catalog.LastSeen(node) },
		Chassis:  func(node string) string { return Storage{m}.Hardware(node).GetChassis() },
	}, Storage{m}
}

func (m *monitor) open(h host.Host) {
	m.machine = &h.Machine
	m.caller = h.Caller
	m.devices = h.Devices
	m.peers = h.Peers
	m.documents = h.Documents
	m.settings.Client = h.Documents
	m.controllers = h.Controllers
	m.tunnel = h.Tunnel

	m.openCollectors(h.Outbox)
	if m.controller = h.Controller; m.controller != nil {
		m.openStorage()
	}
}

// openCollectors creates the inventory collector and, unless this machine is private, the sampler
// of metrics.
func (m *monitor) openCollectors(box fleet.Outbox) {
	self := m.machine
	options := m.machine.Options

	// The inventory collector signals an incident, such as a suspicious login, and the sampler then
	// takes its next reading early.
	incidents := make(chan struct{}, 1)
	m.inventory = inventory.New(inventory.Config{
		Dir: self.Files.Dir().Fleet("inventory"), Outbox: box, Version: self.Version, Log: self.Log,
		Private: self.Private(), OwnerUID: self.OwnerUID, Sharing: func() fleetv1.Sharing { return sharingOf(self.Files) },
		Certificates: options.WatchCertificates, Backups: options.WatchBackups, SessionChanges: self.SessionChanges,
		OwnCertificate: self.Files.PublicCertificatePath(), WithHostFiles: self.WithHostFiles, Incidents: incidents,
	})

	if self.Private() {
		m.metrics = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			controller.Refuse(w, r, fault.New(fault.Denied, "a private machine has no metrics"))
		})
		return
	}

	m.sampler = metrics.New(metrics.Config{
		Outbox: checkMessageOutbox{box, m.jobs}, Interval: time.Duration(options.SampleSeconds) * time.Second, Log: self.Log, WithHostFiles: self.WithHostFiles,
		ExtraSamples: func() []fleet.Sample { return slices.Concat(m.inventory.Samples(), m.jobs.Samples()) }, SampleNow: incidents,
	})
	m.metrics = m.sampler
}

func (m *monitor) parts() ([]host.Part, error) {
	all := []host.Part{{Name: "inventory", Run: m.inventory.Run, Optional: true}, {Name: "windows", Problems: m.longWindowProblems}}
	if m.sampler != nil {
		all = append(all,
			host.Part{Name: "metrics", Run: m.sampler.Run, Optional: true},
			host.Part{Name: "metrics port", Run: m.serveMetrics, Optional: true})
	}
	if m.controller != nil {
		all = append(all, m.controllerParts()...)
	}
	return all, nil
}

// localRoutes returns the services that this node offers to local commands and to the console.
func (m *monitor) localRoutes(l host.Local) []host.Route {
	forwardToController := controller.Proxy(func(r *http.Request) (*http.Response, error) {
		if err := l.Joined(); err != nil {
			return nil, err
		}
		if err := m.caller.Reader(r.Context()); err != nil {
			return nil, err
		}
		return m.controllers.Do(r)
	})

	routes := []host.Route{
		host.Service(rpc.Service(fleetv1connect.RegisterLiveServiceHandler).Handler(liveService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterReportServiceHandler).Handler(reportService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterPostureServiceHandler).Handler(postureService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterSharingServiceHandler).Handler(sharingService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterSilenceServiceHandler).Handler(silenceService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterThresholdServiceHandler).Handler(thresholdService{m}, l.Options())),
		host.Service(rpc.Service(fleetv1connect.RegisterReceiverServiceHandler).Handler(receiverService{m}, l.Options())),
		{Path: "GET /metrics", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := l.Joined(); err != nil {
				controller.Refuse(w, r, err)
				return
			}
			m.metrics.ServeHTTP(w, r)
		})},
	}

	for _, path := range telemetryPaths() {
		routes = append(routes, host.Route{Path: path, Handler: forwardToController})
	}
	return routes
}

func (m *monitor) peerRoutes() []host.Route {
	live := newLiveSource(m.machine.View, m.machine.Plan)
	return []host.Route{host.Service(rpc.Service(fleetv1connect.RegisterLiveServiceHandler).Handler(live, host.PeerOptions(host.MaxPeerMessage)...))}
}
