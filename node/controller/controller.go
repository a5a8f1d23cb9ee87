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

// lookEvery is how often a controller looks whether its roster has changed.
const lookEvery = time.Second

// Config of a Controller.
type Config struct {
	Self identity.NodeID
	// Mesh tells how things are now.
	Mesh func() Mesh
	// Agentless gives the devices without an agent that go with a roster. It may be nil.
	Agentless func(*fleet.Roster) *fleet.Agentless
	// Routes is called before the first request.
	Routes func() []Route
	Lanes  []Lane
	// Apply is given each new roster before any request is judged by it.
	Apply func(*fleet.Roster)
	// Allow counts a member's request, and may delay or refuse it.
	Allow func(context.Context, identity.NodeID) error
}

// Controller answers members with the routes and lanes of the features.
type Controller struct {
	cfg    Config
	routes func() http.Handler
	// This machine reaches itself through these. inside applies access checks, and
	// unguarded skips them.
	inside, unguarded *peertls.Pipe
	roster            atomic.Pointer[fleet.Roster]
	// moved has the addresses that machines have reported from and the roster lacks, by NodeID.
	moved sync.Map
	// boundaries tells that the policy of the roster has customers.
	boundaries atomic.Bool

	mu      sync.Mutex
	rosters rosters
}

// New starts nothing.
func New(cfg Config) *Controller {
	c := &Controller{cfg: cfg, inside: peertls.NewPipe(), unguarded: peertls.NewPipe(), rosters: rosters{self: cfg.Self}}
	c.roster.Store(fleet.NewRoster(nil))
	c.routes = sync.OnceValue(func() http.Handler { return c.route(c.Guard) })
	return c
}

// Run keeps the roster current and answers this machine itself, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return peertls.Serve(ctx, peertls.Server(c, func(ctx context.Context, _ net.Conn) context.Context {
			return peertls.WithPeer(ctx, peertls.Peer{ID: c.cfg.Self})
		}), c.inside)
	})
	g.Go(func() error {
		open := c.route(func(_ Access, next http.Handler) http.Handler { return next })
		return peertls.Serve(ctx, peertls.Server(open, nil), c.unguarded)
	})
	for {
		c.Refresh()
		if !retry.Pause(ctx, lookEvery) {
			return g.Wait()
		}
	}
}

// Dial connects this machine to itself.
func (c *Controller) Dial(ctx context.Context) (net.Conn, error) { return c.inside.Dial(ctx) }

// Unguarded is for parts of this node that say by themselves, in fleet's headers, for
// whom they ask.
func (c *Controller) Unguarded() *http.Client {
	return &http.Client{Transport: peertls.Transport(c.unguarded.Dial)}
}

// Roster is the newest one.
func (c *Controller) Roster() *fleet.Roster { return c.roster.Load() }

// Refresh brings the roster up to date, and hands it out if it is another.
func (c *Controller) Refresh() *fleet.Roster {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := map[identity.NodeID]string{}
	for id, address := range c.moved.Range {
		moved[id.(identity.NodeID)], _ = address.(string)
		c.moved.CompareAndDelete(id, address)
	}
	next := c.rosters.next(c.cfg.Mesh(), moved, time.Now())
	c.boundaries.Store(c.rosters.policy.HasBoundaries())
	held := c.Roster()
	roster := held
	if next != held.Roster {
		roster = held.Next(next)
	}
	if c.cfg.Agentless != nil {
		if polled := c.cfg.Agentless(roster); polled != roster.Agentless {
			roster = roster.With(polled)
		}
	}
	if roster == held {
		return held
	}
	c.cfg.Apply(roster)
	c.roster.Store(roster)
	return roster
}
