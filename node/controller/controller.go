package controller

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/fleet"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// refreshInterval is how often a controller refreshes its roster, the list of the mesh's machines
// and of the technicians who may read them.
const refreshInterval = time.Second

// Config configures a Controller.
type Config struct {
	Self identity.NodeID
	// Mesh returns the current inputs of the roster: trust log, policy and who is online.
	Mesh func() Mesh
	// Agentless returns the devices that are polled because they cannot run warren, such as
	// switches, for adding to a roster. It returns the same pointer until they change. It may be
	// nil.
	Agentless func(*fleet.Roster) *fleet.Agentless
	// Routes returns the features' HTTP routes. It is called before the first request.
	Routes func() []Route
	// Lanes are the kinds of reports that machines deliver, each with its receiver.
	Lanes []Lane
	// Apply is called with each new roster before the roster is used to authorise any request.
	Apply func(*fleet.Roster)
	// Allow counts a member's request, and may delay or refuse it.
	Allow func(context.Context, identity.NodeID) error
}

// Controller is the HTTP front of a controller node. It serves the routes of the features (such as
// monitoring and jobs) to members, receives their reports, and authorises both by the roster.
type Controller struct {
	cfg    Config
	routes func() http.Handler
	// guarded is the in-memory listener through which this machine calls its own routes.
	guarded *peertls.Pipe
	// unguarded serves the same routes without access checks.
	unguarded *peertls.Pipe
	roster    atomic.Pointer[fleet.Roster]
	// newAddresses maps a NodeID to the address that the machine has reported from, if the roster
	// lacks it.
	newAddresses sync.Map
	// hasCustomers is true if the policy declares customers, and so keeps their data apart.
	hasCustomers atomic.Bool

	mu      sync.Mutex
	builder rosterBuilder
}

// New returns a Controller with an empty roster. It starts no goroutine.
func New(cfg Config) *Controller {
	c := &Controller{cfg: cfg, guarded: peertls.NewPipe(), unguarded: peertls.NewPipe(), builder: rosterBuilder{self: cfg.Self}}
	c.roster.Store(fleet.NewRoster(nil))
	c.routes = sync.OnceValue(func() http.Handler { return c.buildMux(c.Guard) })
	return c
}

// Run keeps the roster current and serves this machine's own requests, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return peertls.Serve(ctx, peertls.Server(c, func(ctx context.Context, _ net.Conn) context.Context {
			return peertls.WithPeer(ctx, peertls.Peer{ID: c.cfg.Self})
		}), c.guarded)
	})
	g.Go(func() error {
		unguardedMux := c.buildMux(func(_ Access, next http.Handler) http.Handler { return next })
		return peertls.Serve(ctx, peertls.Server(unguardedMux, nil), c.unguarded)
	})

	for {
		c.Refresh()
		if !retry.Pause(ctx, refreshInterval) {
			return g.Wait()
		}
	}
}

// Dial connects this machine to itself.
func (c *Controller) Dial(ctx context.Context) (net.Conn, error) { return c.guarded.Dial(ctx) }

// Unguarded returns a client that skips the access checks. It is for code in this node that acts
// for somebody else, and names them itself in the request headers that package fleet defines.
func (c *Controller) Unguarded() *http.Client {
	return &http.Client{Transport: peertls.Transport(c.unguarded.Dial)}
}

// Roster returns the newest roster.
func (c *Controller) Roster() *fleet.Roster { return c.roster.Load() }

// Refresh brings the roster up to date and returns it. If it has changed, Refresh calls
// Config.Apply.
func (c *Controller) Refresh() *fleet.Roster {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Drain the reported addresses. One that changes meanwhile stays for the next refresh.
	newAddresses := map[identity.NodeID]string{}
	for id, address := range c.newAddresses.Range {
		newAddresses[id.(identity.NodeID)], _ = address.(string)
		c.newAddresses.CompareAndDelete(id, address)
	}

	built := c.builder.buildRoster(c.cfg.Mesh(), newAddresses, time.Now())
	c.hasCustomers.Store(c.builder.policy.HasBoundaries())

	// Rosters are immutable, so an unchanged pointer means unchanged contents. A fleet.Roster wraps
	// the builder's message, and adds the devices without an agent.
	previous := c.Roster()
	roster := previous
	if built != previous.Roster {
		roster = previous.Next(built)
	}
	if c.cfg.Agentless != nil {
		if agentless := c.cfg.Agentless(roster); agentless != roster.Agentless {
			roster = roster.WithAgentless(agentless)
		}
	}

	if roster == previous {
		return previous
	}

	c.cfg.Apply(roster)
	c.roster.Store(roster)
	return roster
}
