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

// Router sends a network's packets to one gateway. No method blocks.
type Router interface {
	Prefer(network string, gateway identity.NodeID)
	// Used are the networks that were sent a packet since the last call.
	Used() []string
	// FirstUse receives when Used has something to say.
	FirstUse() <-chan struct{}
}

// Ask gets from one gateway how well it reaches its networks, by their IDs.
type Ask func(context.Context) (map[string]gatewayv1.Reach, error)

// Config is what a Selector works with.
type Config struct {
	Router Router
	// Connect does not block. After an error the Selector hangs up and connects again.
	Connect func(gateway identity.NodeID) (ask Ask, hangUp func())
}

// Status is how a network in use is served.
type Status struct {
	Network string
	// Gateway gets its packets; First would if all were well.
	Gateway, First identity.NodeID
	// Unreachable tells that no gateway both answers and reaches it.
	Unreachable bool
}

// Selector chooses gateways for one member.
type Selector struct {
	cfg Config

	// Run alone uses these.
	choices map[string]*choice
	pollers map[identity.NodeID]*poller
	polling sync.WaitGroup

	mu       sync.Mutex // guards the following
	networks map[string][]identity.NodeID
	status   []Status
}

// New starts nothing.
func New(cfg Config) *Selector {
	return &Selector{cfg: cfg, choices: map[string]*choice{}, pollers: map[identity.NodeID]*poller{}}
}

// Apply sets the gateways of each network, the first choice first. It keeps the map.
func (s *Selector) Apply(networks map[string][]identity.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.networks = networks
}

// Status tells about the networks in use, sorted. The slice is read only.
func (s *Selector) Status() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run chooses until ctx ends.
func (s *Selector) Run(ctx context.Context) error {
	defer s.polling.Wait()
	for {
		var (
			again <-chan time.Time
			used  <-chan struct{}
		)
		s.decide(ctx, time.Now())
		if len(s.pollers) > 0 {
			again = time.After(decideEvery)
		} else {
			used = s.cfg.Router.FirstUse()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-again:
		case <-used:
		}
	}
}

func (s *Selector) decide(ctx context.Context, now time.Time) {
	active := s.inUse(now)
	s.poll(ctx, active)
	var status []Status
	for _, id := range slices.Sorted(maps.Keys(active)) {
		c := s.choices[id]
		var all []candidate
		for _, g := range active[id] {
			all = append(all, s.pollers[g].candidate(id, now))
		}
		if before := c.gateway; c.update(all, now) != before {
			s.cfg.Router.Prefer(id, c.gateway)
		}
		status = append(status, Status{
			Network: id, Gateway: c.gateway, First: all[0].id,
			Unreachable: !slices.ContainsFunc(all, func(g candidate) bool { return g.pending || g.reaches() }),
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

// inUse returns the gateways of the networks to watch. An idle network keeps its
// choice, so that its connections survive.
func (s *Selector) inUse(now time.Time) map[string][]identity.NodeID {
	for _, id := range s.cfg.Router.Used() {
		if s.choices[id] == nil {
			s.choices[id] = &choice{}
		}
		c := s.choices[id]
		if now.Sub(c.used) >= inUseFor && !c.gateway.IsZero() {
			s.cfg.Router.Prefer(id, c.gateway) // the network may have gone and come back meanwhile
		}
		c.used = now
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	active := map[string][]identity.NodeID{}
	for id, c := range s.choices {
		if gateways := s.networks[id]; len(gateways) == 0 {
			delete(s.choices, id)
		} else if now.Sub(c.used) < inUseFor {
			active[id] = gateways
		}
	}
	return active
}

// poll keeps one poller running for each gateway of the active networks.
func (s *Selector) poll(ctx context.Context, active map[string][]identity.NodeID) {
	want := map[identity.NodeID]time.Duration{}
	for _, gateways := range active {
		for _, g := range gateways {
			if len(gateways) > 1 {
				want[g] = askEvery
			} else if want[g] == 0 {
				want[g] = askOnlyGatewayEvery
			}
		}
	}
	for g, p := range s.pollers {
		if want[g] != p.every {
			p.stop()
			delete(s.pollers, g)
		}
	}
	for g, every := range want {
		if s.pollers[g] == nil {
			ctx, stop := context.WithCancel(ctx)
			p := &poller{id: g, every: every, stop: stop, due: time.Now().Add(silence)}
			s.pollers[g] = p
			s.polling.Go(func() { p.run(ctx, s.cfg.Connect) })
		}
	}
}
