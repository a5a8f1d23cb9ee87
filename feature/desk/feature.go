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

// lane carries what the users of a machine write.
const lane fleet.Lane = "tickets"

// Register tells a controller what the register says of devices.
type Register interface {
	// Critical reports whether the device with an ID is a critical component, or one that such a
	// component needs. known is false until the register has been read.
	Critical(device string) (critical, known bool)
}

// Monitoring has the alerts, and the notifier, which sends the notifications about tickets.
type Monitoring interface {
	// HTTPClient returns a client for the telemetry program on this controller, without access
	// checks. It may be called once all features are open.
	HTTPClient() *http.Client
}

// desk is the help desk on one member.
type desk struct {
	host host.Host
	// keeper is nil but on controllers.
	keeper   *keeper
	verifier ticket.Verifier

	// requests has the tickets of this machine's users. writing is held from checking a user's
	// limits until their event is stored, and asking paces the questions to controllers.
	requests lazyStore
	writing  sync.Mutex
	asking   *rate.Limiter
	// unsaved wakes saveRequests.
	unsaved chan struct{}
}

// Feature is the help desk for one node.
func Feature(register Register, monitoring Monitoring) host.Feature {
	d := &desk{unsaved: make(chan struct{}, 1)}
	return host.Feature{
		Open: func(h host.Host) {
			d.host, d.asking = h, rate.NewLimiter(5, 20)
			d.requests.dir = h.Machine.Files.Dir().Fleet("requests")
			if h.Controller != nil {
				d.keeper = newKeeper(&d.host, register, monitoring)
			}
		},
		Parts: func() ([]host.Part, error) {
			own := host.Part{Name: "own tickets", Run: d.saveRequests}
			if d.keeper == nil {
				return []host.Part{own}, nil
			}
			return []host.Part{
				own,
				{Name: "tickets", On: host.OnController, Run: d.afterState(d.keeper.copyFromOthers), Problems: d.keeper.problems, Optional: true},
				{Name: "ticket notifications", On: host.OnController, Run: d.afterState(d.keeper.notify), Optional: true},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			requests := host.Service(rpc.Service(deskv1connect.RegisterRequestServiceHandler).Handler(requestService{d}, l.Options()))
			requests.Anybody = true
			return []host.Route{requests, host.Service(rpc.Service(deskv1connect.RegisterDeskServiceHandler).Handler(deskService{d}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(deskv1connect.RegisterTicketStoreServiceHandler).Handler(d.keeper, controller.Options()...)
			route := func(path string, access controller.Access) controller.Route {
				return controller.Route{Path: path, Access: access, Handler: handler}
			}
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
			Lane: outbox.Lane{Name: lane, MaxEntries: 2000, MaxBytes: 4 << 20, Quiet: time.Hour}, Private: true,
			Receive: func(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) { return d.keeper.receive(b) },
		}},
		Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: d.left, Export: d.export, Signed: d.assignedTo},
	}
}

// afterState delays a part until the controller has read its state, which reading all tickets would slow down.
// The desk works without that state too, so the wait is bounded.
func (d *desk) afterState(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		replicated := d.host.Controller.State()
		changed := replicated.Watch()
		if replicated.Log() == nil && d.host.Machine.Trust().Size() > slowLogBytes {
			retry.PauseOrWake(ctx, 30*time.Second, changed)
		}
		return run(ctx)
	}
}

// slowLogBytes is the size of a trust log that takes a controller seconds to read.
const slowLogBytes = 8 << 20

// controllers is a client of the first controller that answers.
func (d *desk) controllers() deskv1connect.TicketStoreServiceClient {
	return controller.Client(d.host.Controllers, deskv1connect.NewTicketStoreServiceClient)
}

// lazyStore opens a folder when it is first needed, and tries again after a failure.
type lazyStore struct {
	dir     string
	opening sync.Mutex
	opened  atomic.Pointer[ticket.Store]
}

func (l *lazyStore) open() (*ticket.Store, error) {
	l.opening.Lock()
	defer l.opening.Unlock()
	if l.opened.Load() == nil {
		store, err := ticket.OpenStore(l.dir)
		if err != nil {
			return nil, fault.New(fault.Unavailable, "the tickets cannot be read: %w", err).Try("check that folder")
		}
		l.opened.Store(store)
	}
	return l.opened.Load(), nil
}
