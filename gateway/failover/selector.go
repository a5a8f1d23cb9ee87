package failover

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/mesh/identity"
)

const (
	// inUseFor is how long a network is watched after its last packet.
	inUseFor    = time.Minute
	decideEvery = 200 * time.Millisecond
)

// Router sends each network's packets to the chosen gateway. No method blocks.
type Router interface {
	// Prefer routes the network through the gateway from now on.
	Prefer(network string, gateway identity.NodeID)
	// Used returns the networks that were sent a packet since the last call.
	Used() []string
	// FirstUse returns a channel that receives when Used has a network to report.
	FirstUse() <-chan struct{}
}

// Ask asks one gateway how well it reaches its networks. The keys are network IDs.
type Ask func(context.Context) (map[string]gatewayv1.Reach, error)

// Config holds the dependencies of a Selector.
type Config struct {
	Router Router
	// Connect returns functions to ask a gateway and to close the connection. It must not block.
	// After an error the Selector hangs up and connects again.
	Connect func(gateway identity.NodeID) (ask Ask, hangUp func())
}

// Status tells which gateway serves a network that is in use.
type Status struct {
	Network string
	// Gateway gets the network's packets now. Preferred would get them if all gateways were
	// healthy.
	Gateway, Preferred identity.NodeID
	// Unreachable is true if no gateway both answers and reaches the network.
	Unreachable bool
}

// Selector chooses gateways for one member.
type Selector struct {
	cfg Config

	// Only Run's goroutine uses these fields.
	choices map[string]*choice
	pollers map[identity.NodeID]*poller
	polling sync.WaitGroup

	mu       sync.Mutex // guards the following
	networks map[string][]identity.NodeID
	status   []Status
}

// New returns a Selector that does nothing until Run is called.
func New(cfg Config) *Selector {
	return &Selector{cfg: cfg, choices: map[string]*choice{}, pollers: map[identity.NodeID]*poller{}}
}

// Apply sets the gateways of each network, in the order of preference. It keeps the map.
func (s *Selector) Apply(networks map[string][]identity.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.networks = networks
}

// Status returns the networks in use, sorted by ID. The caller must not change the slice.
func (s *Selector) Status() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run polls the gateways and routes each network until ctx ends.
func (s *Selector) Run(ctx context.Context) error {
	defer s.polling.Wait()

	for {
		var (
			nextDecision <-chan time.Time
			firstUse     <-chan struct{}
		)
		s.chooseGateways(ctx, time.Now())
		// While gateways are polled, decide at regular intervals. Otherwise sleep until a network
		// is used.
		if len(s.pollers) > 0 {
			nextDecision = time.After(decideEvery)
		} else {
			firstUse = s.cfg.Router.FirstUse()
		}

		select {
		case <-ctx.Done():
			return nil
		case <-nextDecision:
		case <-firstUse:
		}
	}
}

func (s *Selector) chooseGateways(ctx context.Context, now time.Time) {
	active := s.activeNetworks(now)
	s.syncPollers(ctx, active)

	var status []Status
	for _, id := range slices.Sorted(maps.Keys(active)) {
		c := s.choices[id]
		var candidates []candidate
		for _, g := range active[id] {
			candidates = append(candidates, s.pollers[g].candidateFor(id, now))
		}
		if previous := c.gateway; c.chooseGateway(candidates, now) != previous {
			s.cfg.Router.Prefer(id, c.gateway)
		}
		status = append(status, Status{
			Network: id, Gateway: c.gateway, Preferred: candidates[0].id,
			Unreachable: !slices.ContainsFunc(candidates, func(g candidate) bool { return g.pending || g.reachesNetwork() }),
		})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

// activeNetworks returns the gateways of each network that was used recently. An idle network keeps
// its choice of gateway, so that its connections survive.
func (s *Selector) activeNetworks(now time.Time) map[string][]identity.NodeID {
	for _, id := range s.cfg.Router.Used() {
		if s.choices[id] == nil {
			s.choices[id] = &choice{}
		}
		c := s.choices[id]
		if now.Sub(c.lastUsed) >= inUseFor && !c.gateway.IsZero() {
			s.cfg.Router.Prefer(id, c.gateway) // the network may have gone and come back meanwhile
		}
		c.lastUsed = now
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	active := map[string][]identity.NodeID{}
	for id, c := range s.choices {
		if gateways := s.networks[id]; len(gateways) == 0 {
			delete(s.choices, id)
		} else if now.Sub(c.lastUsed) < inUseFor {
			active[id] = gateways
		}
	}
	return active
}

// syncPollers keeps one poller running for each gateway of the active networks.
func (s *Selector) syncPollers(ctx context.Context, active map[string][]identity.NodeID) {
	// A gateway is polled at the short interval if it shares any of its networks with another
	// gateway.
	intervals := map[identity.NodeID]time.Duration{}
	for _, gateways := range active {
		for _, g := range gateways {
			if len(gateways) > 1 {
				intervals[g] = pollInterval
			} else if intervals[g] == 0 {
				intervals[g] = soleGatewayPollInterval
			}
		}
	}

	// Stop the pollers whose interval has changed, and those that are no longer needed and so have
	// no interval.
	for g, p := range s.pollers {
		if intervals[g] != p.interval {
			p.stop()
			delete(s.pollers, g)
		}
	}

	for g, interval := range intervals {
		if s.pollers[g] == nil {
			ctx, stop := context.WithCancel(ctx)
			p := &poller{id: g, interval: interval, stop: stop, silentAt: time.Now().Add(silenceTimeout)}
			s.pollers[g] = p
			s.polling.Go(func() { p.run(ctx, s.cfg.Connect) })
		}
	}
}
