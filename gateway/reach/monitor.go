package reach

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/gateway"
)

const (
	checkEvery = time.Second
	// wantedFor is how long after a question hosts are probed that nobody signed.
	wantedFor    = time.Minute
	routesAtOnce = 32
)

// Cause is why a LAN is not reached.
type Cause string

// The closed list of causes.
const (
	NoCarrier Cause = "no-carrier"
	NoRoute   Cause = "no-route"
	NoAnswer  Cause = "no-answer"
	// Loopback: either the LAN or the node is on loopback, and the other is not.
	Loopback Cause = "loopback"
)

// Result is how one route fares.
type Result struct {
	Prefix, Virtual netip.Prefix
	Reach           gatewayv1.Reach
	// Cause is empty for a LAN that is good or quiet.
	Cause Cause
}

// Config is what a Monitor works with.
type Config struct {
	System System
	// Loopback reaches the LANs on loopback and no others, and never asks System.
	Loopback bool
}

// Monitor watches the LANs of one gateway.
type Monitor struct {
	cfg     Config
	changed chan struct{}

	mu     sync.Mutex // guards the following, and route and result of each LAN
	lans   []*lan
	wanted time.Time
}

// New starts nothing.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg, changed: make(chan struct{}, 1)} }

// Apply sets the routes. A new one counts as reached until it has been checked.
func (m *Monitor) Apply(routes []gateway.Route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.EqualFunc(m.lans, routes, (*lan).is) {
		return
	}
	before := make(map[netip.Prefix]*lan, len(m.lans))
	for _, l := range m.lans {
		before[l.result.Virtual] = l
	}
	m.lans = nil
	for _, r := range routes {
		l := before[r.Virtual]
		if l == nil || l.route.Prefix != r.Prefix {
			l = &lan{result: Result{Prefix: r.Prefix, Virtual: r.Virtual, Reach: gatewayv1.Reach_REACH_GOOD}}
			if r.Prefix.Addr().IsLoopback() != m.cfg.Loopback {
				l.result.Reach = gatewayv1.Reach_REACH_UNSPECIFIED
				l.result.Cause = Loopback
			}
		}
		l.route = r
		m.lans = append(m.lans, l)
	}
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// Results are the latest, in the order of the routes.
func (m *Monitor) Results() []Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Result, len(m.lans))
	for i, l := range m.lans {
		out[i] = l.result
	}
	return out
}

// Wanted tells that a member is choosing between gateways.
func (m *Monitor) Wanted() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wanted = time.Now()
}

// Run checks until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	for {
		m.mu.Lock()
		lans := m.lans
		wanted := time.Since(m.wanted) < wantedFor
		m.mu.Unlock()
		var again <-chan time.Time
		if len(lans) > 0 && !m.cfg.Loopback {
			again = time.After(checkEvery)
			m.check(ctx, lans, wanted)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.changed:
		case <-again:
		}
	}
}

func (m *Monitor) check(ctx context.Context, lans []*lan, wanted bool) {
	table, err := m.cfg.System.Routes()
	r := round{system: m.cfg.System, neighbours: sync.OnceValue(m.cfg.System.Neighbours), wanted: wanted}
	var g errgroup.Group
	g.SetLimit(routesAtOnce)
	for _, l := range lans {
		g.Go(func() error {
			m.mu.Lock()
			route := l.route
			m.mu.Unlock()
			if route.Prefix.Addr().IsLoopback() {
				return nil
			}
			var link Cause
			if err == nil { // a table that cannot be read says nothing about the LAN
				link = lookUp(table, route.Prefix)
			}
			reach, cause := l.check(ctx, r, route, link)
			m.mu.Lock()
			defer m.mu.Unlock()
			l.result.Reach = reach
			l.result.Cause = cause
			return nil
		})
	}
	_ = g.Wait()
}
