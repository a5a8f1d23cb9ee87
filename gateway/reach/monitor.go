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
	checkInterval = time.Second
	// demandPeriod is how long a member's request keeps the Monitor probing the hosts of LANs that
	// have no probe addresses.
	demandPeriod      = time.Minute
	maxParallelChecks = 32
)

// Cause is the reason why a LAN is not reached.
type Cause string

// These are all the causes.
const (
	NoCarrier Cause = "no-carrier"
	NoRoute   Cause = "no-route"
	NoAnswer  Cause = "no-answer"
	// Loopback means that either the LAN or the node is on loopback, and the other is not.
	Loopback Cause = "loopback"
)

// Result says how well the gateway reaches one route's LAN.
type Result struct {
	Prefix, Virtual netip.Prefix
	Reach           gatewayv1.Reach
	// Cause is empty for a LAN that is good or quiet.
	Cause Cause
}

// Config configures a Monitor.
type Config struct {
	System System
	// If Loopback is set, the LANs on loopback count as reached, all others do not, and System is
	// never used.
	Loopback bool
}

// Monitor watches the LANs of one gateway.
type Monitor struct {
	cfg     Config
	changed chan struct{}

	mu   sync.Mutex // guards the following, and each lan's route and result
	lans []*lan
	// lastDemand is when RecordDemand was last called.
	lastDemand time.Time
}

// New returns a Monitor without routes. It checks nothing until Run is called.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg, changed: make(chan struct{}, 1)} }

// Apply sets the routes to watch. A new route counts as reached until it has been checked.
func (m *Monitor) Apply(routes []gateway.Route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.EqualFunc(m.lans, routes, (*lan).hasRoute) {
		return
	}

	previous := make(map[netip.Prefix]*lan, len(m.lans))
	for _, l := range m.lans {
		previous[l.result.Virtual] = l
	}
	m.lans = nil
	for _, r := range routes {
		l := previous[r.Virtual]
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

// Results returns the latest results, in the order of the routes.
func (m *Monitor) Results() []Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Result, len(m.lans))
	for i, l := range m.lans {
		out[i] = l.result
	}
	return out
}

// RecordDemand records that a member is choosing between gateways. For the next demandPeriod the
// Monitor also probes the LANs that have no probe addresses.
func (m *Monitor) RecordDemand() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastDemand = time.Now()
}

// Run checks the LANs until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	for {
		m.mu.Lock()
		lans := m.lans
		inDemand := time.Since(m.lastDemand) < demandPeriod
		m.mu.Unlock()

		var nextCheck <-chan time.Time
		if len(lans) > 0 && !m.cfg.Loopback {
			nextCheck = time.After(checkInterval)
			m.checkAll(ctx, lans, inDemand)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-m.changed:
		case <-nextCheck:
		}
	}
}

func (m *Monitor) checkAll(ctx context.Context, lans []*lan, inDemand bool) {
	table, err := m.cfg.System.Routes()
	r := round{system: m.cfg.System, neighbours: sync.OnceValue(m.cfg.System.Neighbours), inDemand: inDemand}

	var g errgroup.Group
	g.SetLimit(maxParallelChecks)
	for _, l := range lans {
		g.Go(func() error {
			m.mu.Lock()
			route := l.route
			m.mu.Unlock()
			// Apply has already marked a LAN on loopback as not reached.
			if route.Prefix.Addr().IsLoopback() {
				return nil
			}

			var routingFault Cause
			if err == nil { // a table that cannot be read says nothing about the LAN
				routingFault = findRoutingFault(table, route.Prefix)
			}
			reach, cause := l.checkReach(ctx, r, route, routingFault)

			m.mu.Lock()
			defer m.mu.Unlock()
			l.result.Reach = reach
			l.result.Cause = cause
			return nil
		})
	}
	_ = g.Wait()
}
