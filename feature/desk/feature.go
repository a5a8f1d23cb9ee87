package desk

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
)

// ticketLane is the outbox lane that carries the events of a machine's users to the controllers.
const ticketLane fleet.Lane = "tickets"

// Register lets a controller ask the register of components whether a device is critical.
type Register interface {
	// Critical reports whether the device with the given ID is a critical component, or is needed
	// by one. known is false until the register has been read.
	Critical(device string) (critical, known bool)
}

// Monitoring gives access to the alerts and to the notifier, which sends the notifications about
// tickets.
type Monitoring interface {
	// HTTPClient returns a client for the telemetry program on this controller, without access
	// checks. It may be called once all features are open.
	HTTPClient() *http.Client
}

// desk is the help desk on one member.
type desk struct {
	host host.Host
	// server is nil except on controllers.
	server   *server
	verifier ticket.Verifier

	// localTickets holds the tickets of this machine's users.
	localTickets lazyStore
	// writeMu is held from checking a user's limits until the user's event is stored.
	writeMu sync.Mutex
	// refreshLimiter limits the calls that users cause to the controllers.
	refreshLimiter *rate.Limiter
	// saveNeeded wakes flushLocalTickets.
	saveNeeded chan struct{}
}

// Feature returns the help desk feature for one node.
func Feature(register Register, monitoring Monitoring) host.Feature {
	d := &desk{saveNeeded: make(chan struct{}, 1)}
	return host.Feature{
		Open: func(h host.Host) {
			d.host, d.refreshLimiter = h, rate.NewLimiter(5, 20)
			d.localTickets.dir = h.Machine.Files.Dir().Fleet("requests")
			if h.Controller != nil {
				d.server = newServer(&d.host, register, monitoring)
			}
		},
		Parts: func() ([]host.Part, error) {
			flusher := host.Part{Name: "own tickets", Run: d.flushLocalTickets}
			if d.server == nil {
				return []host.Part{flusher}, nil
			}
			return []host.Part{
				flusher,
				{Name: "tickets", On: host.OnController, Run: d.afterStateLoaded(d.server.copyFromOthers), Problems: d.server.problems, Optional: true},
				{Name: "ticket notifications", On: host.OnController, Run: d.afterStateLoaded(d.server.notifyLoop), Optional: true},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			requests := host.Service(rpc.Service(deskv1connect.RegisterRequestServiceHandler).Handler(requestService{d}, l.Options()))
			requests.Anybody = true
			return []host.Route{requests, host.Service(rpc.Service(deskv1connect.RegisterDeskServiceHandler).Handler(deskService{d}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(deskv1connect.RegisterTicketStoreServiceHandler).Handler(d.server, controller.Options()...)
			route := func(path string, access controller.Access) controller.Route {
				return controller.Route{Path: path, Access: access, Handler: handler}
			}
			// Only controllers may call the service, except for the procedures that follow.
			return []controller.Route{
				route(path, controller.Controllers),
				route(deskv1connect.TicketStoreServiceQueueProcedure, controller.People),
				route(deskv1connect.TicketStoreServiceReadProcedure, controller.People),
				route(deskv1connect.TicketStoreServiceAddProcedure, controller.People),
				route(deskv1connect.TicketStoreServiceExportProcedure, controller.People),
				route(deskv1connect.TicketStoreServiceOwnProcedure, controller.Members),
			}
		},
		Lanes: []controller.Lane{{
			Lane: outbox.Lane{Name: ticketLane, MaxEntries: 2000, MaxBytes: 4 << 20, IdleRecheck: time.Hour}, Private: true,
			Receive: func(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) { return d.server.receiveBatch(b) },
		}},
		Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: d.remainingTickets, Export: d.exportTickets, Signed: d.assignedTickets},
	}
}

// afterStateLoaded wraps a part's run function so that it waits until the controller has loaded a
// large replicated state. Reading all tickets at the same time would slow that down. The desk also
// works without the state, so the wait is bounded.
func (d *desk) afterStateLoaded(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		replicated := d.host.Controller.State()
		changed := replicated.Watch()
		if replicated.Log() == nil && d.host.Machine.Trust().Size() > slowLogBytes {
			retry.PauseOrWake(ctx, 30*time.Second, changed)
		}
		return run(ctx)
	}
}

// slowLogBytes is the size above which a trust log takes a controller seconds to read.
const slowLogBytes = 8 << 20

// controllerClient returns a client that calls the first controller that answers.
func (d *desk) controllerClient() deskv1connect.TicketStoreServiceClient {
	return controller.Client(d.host.Controllers, deskv1connect.NewTicketStoreServiceClient)
}

// lazyStore opens a ticket store when it is first needed, and tries again after a failure.
type lazyStore struct {
	dir    string
	openMu sync.Mutex
	opened atomic.Pointer[ticket.Store]
}

func (l *lazyStore) open() (*ticket.Store, error) {
	l.openMu.Lock()
	defer l.openMu.Unlock()
	if l.opened.Load() == nil {
		store, err := ticket.OpenStore(l.dir)
		if err != nil {
			return nil, fault.New(fault.Unavailable, "the tickets cannot be read: %w", err).Try("check that folder").Says(fault.ControllerDisk)
		}
		l.opened.Store(store)
	}
	return l.opened.Load(), nil
}
