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
	// ServedHeader marks responses from a route, to tell them from an older controller's response
	// to an unknown path.
	ServedHeader = "Warren-Monitor"
	// maxBatch bounds one delivery, which is a batch of a machine's reports, in bytes.
	maxBatch = 4 << 20
)

// Route is an HTTP endpoint that a controller serves on the node port. Every route needs an access
// rule.
type Route struct {
	// Path is a pattern of http.ServeMux.
	Path    string
	Access  Access
	Handler http.Handler
}

// Caller holds the roles of the machine that made a request. They come from the roster, the
// controller's list of the machines and of the technicians who work from them.
type Caller struct {
	member, technician, admin, controller bool
	// ofCustomer is true for a customer's machine, if the policy keeps customers apart.
	ofCustomer bool
}

// Access is an access rule. It decides whether a caller is admitted, and whether the response may
// cover all machines (unfiltered) instead of only those that the caller's technician may read.
type Access func(Caller) (admitted, unfiltered bool)

// Members admits all machines of the mesh.
func Members(c Caller) (admitted, unfiltered bool) { return c.member, false }

// Admins admits the machines that admins work from.
func Admins(c Caller) (admitted, unfiltered bool) { return c.admin, false }

// Controllers admits all controllers, including this one.
func Controllers(c Caller) (admitted, unfiltered bool) { return c.controller, true }

// People admits technicians, who see what the policy grants them. It also admits a controller
// without a technician, unfiltered, since root there can read the files anyway.
func People(c Caller) (admitted, unfiltered bool) { return c.technician || c.controller, !c.technician }

// Granted is for a port that the packet filter opens only to members with a grant in the policy.
// Technicians see their own machines there, and other members see all. A customer's machine is
// therefore refused, unless it is a technician's or a controller: it would see other customers.
func Granted(c Caller) (admitted, unfiltered bool) {
	isCustomerProgram := c.ofCustomer && !c.technician && !c.controller
	return c.member && !isCustomerProgram, !c.technician
}

// buildMux returns a handler for the features' routes and for deliveries, each wrapped in guard.
func (c *Controller) buildMux(guard func(Access, http.Handler) http.Handler) http.Handler {
	mux := http.NewServeMux()
	path, deliveries := rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(deliveryService{c}, BulkOptions()...)
	for _, r := range append(c.cfg.Routes(), Route{path, Members, deliveries}) {
		mux.Handle(r.Path, guard(r.Access, r.Handler))
	}
	return mux
}

// Options returns the options for a controller's service that receives small requests.
func Options() []rpc.Option {
	return []rpc.Option{fault.Conversion(), rpc.ReadLimit(64 << 10)}
}

// BulkOptions returns the options for a service that exchanges large, already compressed messages.
func BulkOptions() []rpc.Option {
	return []rpc.Option{fault.Conversion(), rpc.ReadLimit(maxBatch), rpc.CompressFrom(maxBatch)}
}

// ServeHTTP serves members on the node port.
func (c *Controller) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.routes().ServeHTTP(w, r) }

// Guard passes a request on to next if access admits its caller, and names the caller in the
// headers.
func (c *Controller) Guard(access Access, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(ServedHeader, "1")
		peer, _ := peertls.PeerFrom(r.Context())
		if err := c.cfg.Allow(r.Context(), peer.ID); err != nil {
			Refuse(w, r, err)
			return
		}

		// Handlers trust these two headers, so replace whatever the caller has sent.
		r = r.Clone(r.Context())
		r.Header.Set(fleet.CallerHeader, peer.ID.String())
		r.Header.Del(fleet.UnfilteredHeader)
		admitted, unfiltered := access(c.callerOf(r))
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

// callerOf returns the roles of a request's caller. It first refreshes the roster if the caller is
// missing from it and may just have joined, or is a person and may just have lost a right.
// Deliveries from a person's machine are too frequent for that.
func (c *Controller) callerOf(r *http.Request) Caller {
	roles := callerIn(c.Roster(), r.Header)
	person, _ := People(roles)
	isPersonsRequest := person && r.URL.Path != fleetv1connect.DeliveryServiceDeliverProcedure
	if !roles.member || isPersonsRequest {
		roles = callerIn(c.Refresh(), r.Header)
	}

	roles.ofCustomer = c.hasCustomers.Load() && c.Roster().Machine(r.Header.Get(fleet.CallerHeader)).GetCustomer() != ""
	return roles
}

func callerIn(roster *fleet.Roster, h http.Header) Caller {
	id := h.Get(fleet.CallerHeader)
	isAgentless := fleet.SourceOf(id) != "" // the roster also lists polled devices
	return Caller{
		member:     roster.Machine(id) != nil && !isAgentless,
		technician: roster.Scope(h).Name != "",
		admin:      roster.Scope(h).Admin,
		controller: slices.Contains(roster.GetControllers(), id),
	}
}
