package controller

import (
	"net/http"
	"slices"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// ServedHeader tells an answer from what older controllers say of unknown paths.
	ServedHeader = "Warren-Monitor"
	// maxBatch bounds one delivery, in bytes.
	maxBatch = 4 << 20
)

// Route is what a controller answers on the node port. There is none without an access
// rule.
type Route struct {
	// Path is a pattern of http.ServeMux.
	Path    string
	Access  Access
	Handler http.Handler
}

// Caller is who a request comes from.
type Caller struct {
	member, technician, admin, controller bool
	// ofCustomer is a machine of a customer, in a mesh where customers are boundaries.
	ofCustomer bool
}

// Access decides whether a caller is answered, and whether of all machines.
type Access func(Caller) (admitted, unfiltered bool)

// Members are all machines of the mesh.
func Members(c Caller) (admitted, unfiltered bool) { return c.member, false }

// Admins are the machines that admins work from.
func Admins(c Caller) (admitted, unfiltered bool) { return c.admin, false }

// Controllers are the other controllers, and this one.
func Controllers(c Caller) (admitted, unfiltered bool) { return c.controller, true }

// People are technicians, and root on a controller, who can read the files anyway.
func People(c Caller) (admitted, unfiltered bool) { return c.technician || c.controller, !c.technician }

// Granted are those whom the packet filter has let through, but no program of one customer,
// which would read all the others.
func Granted(c Caller) (admitted, unfiltered bool) {
	return c.member && (c.technician || c.controller || !c.ofCustomer), !c.technician
}

func (c *Controller) route(guard func(Access, http.Handler) http.Handler) http.Handler {
	mux := http.NewServeMux()
	path, deliveries := rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(delivery{c}, BulkOptions()...)
	for _, r := range append(c.cfg.Routes(), Route{path, Members, deliveries}) {
		mux.Handle(r.Path, guard(r.Access, r.Handler))
	}
	return mux
}

// Options are for a service of a controller that takes short questions.
func Options() []rpc.Option {
	return []rpc.Option{fault.Conversion(), rpc.ReadLimit(64 << 10)}
}

// BulkOptions are for a service that takes and gives large messages that are compressed already.
func BulkOptions() []rpc.Option {
	return []rpc.Option{fault.Conversion(), rpc.ReadLimit(maxBatch), rpc.CompressFrom(maxBatch)}
}

// ServeHTTP answers members on the node port.
func (c *Controller) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.routes().ServeHTTP(w, r) }

// Guard lets those through whom may admits, and tells next who they are.
func (c *Controller) Guard(may Access, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(ServedHeader, "1")
		peer, _ := peertls.PeerFrom(r.Context())
		if err := c.cfg.Allow(r.Context(), peer.ID); err != nil {
			Refuse(w, r, err)
			return
		}
		r = r.Clone(r.Context())
		r.Header.Set(fleet.CallerHeader, peer.ID.String())
		r.Header.Del(fleet.UnfilteredHeader)
		admitted, unfiltered := may(c.callerOf(r))
		if !admitted {
			Refuse(w, r, fault.New(fault.Denied, "node %s may not ask this of a controller", peer.ID.Short()).Try("again on a technician's machine"))
			return
		}
		if unfiltered {
			r.Header.Set(fleet.UnfilteredHeader, "1")
		}
		next.ServeHTTP(w, r)
	})
}

// callerOf goes by a roster made just now where a person asks, or a machine that is
// not in the last one. Deliveries are too many for that.
func (c *Controller) callerOf(r *http.Request) Caller {
	who := callerIn(c.Roster(), r.Header)
	if person, _ := People(who); !who.member || person && r.URL.Path != fleetv1connect.DeliveryServiceDeliverProcedure {
		who = callerIn(c.Refresh(), r.Header)
	}
	who.ofCustomer = c.boundaries.Load() && c.Roster().Machine(r.Header.Get(fleet.CallerHeader)).GetCustomer() != ""
	return who
}

func callerIn(roster *fleet.Roster, h http.Header) Caller {
	id := h.Get(fleet.CallerHeader)
	return Caller{
		member:     roster.Machine(id) != nil && fleet.SourceOf(id) == "",
		technician: roster.Scope(h).Name != "",
		admin:      roster.Scope(h).Admin,
		controller: slices.Contains(roster.GetControllers(), id),
	}
}
