package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"warren/node/api"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
)

// parts is all that this member runs, in the order in which a new plan reaches
// them: the tunnels first, for everything else travels through them.
func (m *member) parts(listeners []net.Listener) ([]host.Part, error) {
	features, err := m.featureParts()
	if err != nil {
		return nil, err
	}
	all := slices.Concat([]host.Part{
		m.tunnels(),
		{
			Name: "node port", Run: func(ctx context.Context) error { return m.port.Run(ctx, listeners...) },
			Apply: always(m.port.Recheck),
		},
	}, features, m.pooledParts(), []host.Part{
		m.peerPort(),
		{
			Name: "gossip", Run: m.gossip.run, Problems: m.gossip.problems,
			Apply: func(now view.Now, p plan.Plan) error {
				m.gossip.apply(now, p)
				return nil
			},
		},
		{Name: "view", Run: func(ctx context.Context) error { return m.view.Run(ctx, saveEvery) }, Problems: func() []problem.Problem { return m.now().Problems }},
		{Name: "plan", Run: m.watch},
		{Name: "own statements", Run: m.announce},
		{Name: "power", Run: m.power.Run},
		{Name: "sleepers", Run: m.trackSleepers},
		{Name: "search for controllers", Run: m.follower.search, Problems: m.follower.strangerProblems},
		{Name: "clones", Run: m.watchClones, Problems: m.cloneProblems},
		{Name: "renewal", Run: m.renew},
		{Name: "audit", Run: m.auditor.run, Problems: m.auditor.problems},
		m.limitsPart(),
		{Name: "memory", Run: func(ctx context.Context) error { return keepSmall(ctx, m.percentAtWork) }},
		{Name: "local discovery", Run: m.discover, Optional: true},
		{Name: "public names", Run: func(ctx context.Context) error { return m.public.run(ctx, m.engine.Refresh) }, Optional: true},
		m.outboxPart(),
	})
	if m.downloads != nil {
		all = append(all, host.Part{Name: "downloads", Run: m.serveDownloads})
	}
	if m.relay != nil {
		all = append(all, host.Part{
			Name: "relay", Run: m.runRelay,
			Apply: func(_ view.Now, p plan.Plan) error {
				m.relay.Apply(p.Mesh)
				return nil
			},
		})
	}
	if m.controller == nil {
		all = append(all, host.Part{Name: "follower", Run: m.follower.run, Problems: m.follower.problems})
	} else {
		all = append(append(all, m.controller.parts()...), host.Part{
			Name: "controller", Run: m.runController,
			Apply:    always(func() { m.replica.Load().recheck() }),
			Problems: func() []problem.Problem { return m.replica.Load().problems() },
		})
	}
	var here []host.Part
	for _, p := range all {
		if p, ok := m.placed(p); ok {
			here = append(here, p)
		}
	}
	return here, nil
}

// runController is what a controller does, until ctx ends.
func (m *member) runController(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	members := &memberPort{}
	serve := func(server *http.Server, protocol string) func(context.Context) error {
		return func(ctx context.Context) error { return peertls.Serve(ctx, server, m.port.Protocol(protocol)) }
	}
	r := m.replica.Load()
	if r != nil {
		members.behind.Store(m.memberServer(r))
	}
	m.start(ctx, g, []host.Part{{Name: "members", Run: serve(peertls.Server(members, peertls.PeerContext), peertls.Node)}})
	if r == nil {
		m.awaitLog(ctx)
		if r = m.replica.Load(); r == nil {
			return g.Wait() // ctx has ended first
		}
		members.behind.Store(m.memberServer(r))
	}
	m.start(ctx, g, []host.Part{
		{Name: "follower", Run: m.follower.run},
		{Name: "controller", Run: r.run},
		{Name: "enrolment", Run: serve(r.catchUp.Mount(api.EnrolServer(r.enrolment)), peertls.Enrol)},
		{Name: "checkpoints", Run: func(ctx context.Context) error {
			m.auditor.vouch(ctx, r)
			return nil
		}},
	})
	return g.Wait()
}

// tunnels run below all other parts and longer than they do, see runMember.
func (m *member) tunnels() host.Part {
	return host.Part{
		Name: "tunnels", Problems: m.tunnelProblems,
		Apply: func(_ view.Now, p plan.Plan) error { return m.engine.Apply(p.Tunnels()) },
	}
}

// always is for parts that look the plan up themselves.
func always(look func()) func(view.Now, plan.Plan) error {
	return func(view.Now, plan.Plan) error {
		look()
		return nil
	}
}

// delayStop returns a context that ends once ctx has ended and each part's BeforeStop has returned.
func delayStop(ctx context.Context, parts []host.Part) (_ context.Context, release func()) {
	delayed, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		for _, p := range parts {
			if p.BeforeStop != nil {
				p.BeforeStop(delayed)
			}
		}
		cancel(context.Cause(ctx))
	})

	return delayed, func() {
		unregister()
		cancel(nil)
	}
}

// start runs the parts in g.
func (m *member) start(ctx context.Context, g *errgroup.Group, parts []host.Part) {
	for _, p := range parts {
		switch {
		case p.Run == nil:
		case p.Optional:
			g.Go(func() error {
				keepRunning(ctx, p, m.wrong, m.log)
				return nil
			})
		default:
			g.Go(func() error {
				err := p.Run(ctx)
				if ctx.Err() != nil && errors.Is(err, net.ErrClosed) {
					return nil // it saw that another part had closed before it heard of the end itself
				}
				return err
			})
		}
	}
}

// problems are what the parts of this member find wrong when they are asked.
func (m *member) problems() []problem.Problem {
	var out []problem.Problem
	for _, p := range m.active {
		if p.Problems != nil {
			out = slices.Concat(out, p.Problems())
		}
	}
	return out
}

// memberServer answers members and the other controllers.
func (m *member) memberServer(r *replica) *http.Server {
	members := &api.ControllerService{
		View: m.view, Proposer: proposer.Forwarder{Cluster: r.cluster}, Enter: r.Enter,
		Rates: api.NewRates(), Spread: m.gossip.Say, Followers: m.controller.followers, Heartbeats: m.controller.heartbeats,
		Holds: r.catchUp.Hear,
	}
	controllers := api.ClusterService{ControllerService: members, Cluster: r.cluster}
	return r.catchUp.Mount(api.ControllerServer(controllers, m.auditor.service(api.Caller), m.controller))
}
