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

// listParts returns everything that this member runs. A part is one component of the node, with up
// to three hooks: Run is its goroutine, Apply gives it each new plan (this machine's desired
// configuration), and Problems feeds `warren status`. A part that fails ends the node, unless it is
// Optional, in which case it is restarted.
//
// Plans are applied in this order. The tunnels come first, because all other traffic passes through
// them.
func (m *member) listParts(listeners []net.Listener) ([]host.Part, error) {
	features, err := m.featureParts()
	if err != nil {
		return nil, err
	}

	all := slices.Concat([]host.Part{
		m.tunnelsPart(),
		{
			Name: "node port", Run: func(ctx context.Context) error { return m.port.Run(ctx, listeners...) },
			Apply: onEveryPlan(m.port.Recheck),
		},
	}, features, m.largeMeshParts(), []host.Part{
		m.peerPort(),
		{
			Name: "gossip", Run: m.gossip.run, Problems: m.gossip.listProblems,
			Apply: func(snapshot view.Now, p plan.Plan) error {
				m.gossip.applyPlan(snapshot, p)
				return nil
			},
		},
		{Name: "view", Run: func(ctx context.Context) error { return m.view.Run(ctx, viewSaveInterval) }, Problems: func() []problem.Problem { return m.currentPlan().Problems }},
		{Name: "plan", Run: m.replanOnChange},
		{Name: "own statements", Run: m.announceSelf},
		{Name: "power", Run: m.power.Run},
		{Name: "sleepers", Run: m.trackSleepers},
		{Name: "search for controllers", Run: m.follower.searchControllers, Problems: m.follower.strangerProblems},
		{Name: "clones", Run: m.watchClones, Problems: m.cloneProblems},
		{Name: "renewal", Run: m.runRenewals},
		{Name: "audit", Run: m.auditor.run, Problems: m.auditor.listProblems},
		m.limitsPart(),
		{Name: "memory", Run: func(ctx context.Context) error { return tuneMemory(ctx, m.gcPercentWhenBusy) }},
		{Name: "local discovery", Run: m.runLANDiscovery, Optional: true},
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

	// The follower streams updates from the controllers. On a controller, runController starts it.
	if m.controller == nil {
		all = append(all, host.Part{Name: "follower", Run: m.follower.run, Problems: m.follower.listProblems})
	} else {
		all = append(append(all, m.controller.listParts()...), host.Part{
			Name: "controller", Run: m.runController,
			Apply:    onEveryPlan(func() { m.replica.Load().dropFormerControllers() }),
			Problems: func() []problem.Problem { return m.replica.Load().listProblems() },
		})
	}

	// Some parts run only on controllers, or only on the Raft leader.
	var placed []host.Part
	for _, p := range all {
		if p, ok := m.placePart(p); ok {
			placed = append(placed, p)
		}
	}
	return placed, nil
}

// runController runs a controller's servers and its Raft replica until ctx ends.
func (m *member) runController(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	members := &memberHandler{}
	serve := func(server *http.Server, protocol string) func(context.Context) error {
		return func(ctx context.Context) error { return peertls.Serve(ctx, server, m.port.Protocol(protocol)) }
	}

	// The replica is nil while the state directory is unwritable. Members are served even then,
	// with an error that sends them to the next controller.
	r := m.replica.Load()
	if r != nil {
		members.server.Store(m.memberServer(r))
	}
	m.startParts(ctx, g, []host.Part{{Name: "members", Run: serve(peertls.Server(members, peertls.PeerContext), peertls.Node)}})
	if r == nil {
		m.awaitLog(ctx)
		if r = m.replica.Load(); r == nil {
			return g.Wait() // ctx has ended first
		}
		members.server.Store(m.memberServer(r))
	}

	// The remaining parts need the replica.
	m.startParts(ctx, g, []host.Part{
		{Name: "follower", Run: m.follower.run},
		{Name: "controller", Run: r.run},
		{Name: "enrolment", Run: serve(r.catchUp.Mount(api.EnrolServer(r.enrolment)), peertls.Enrol)},
		{Name: "checkpoints", Run: func(ctx context.Context) error {
			m.auditor.signCheckpoints(ctx, r)
			return nil
		}},
	})
	return g.Wait()
}

// tunnelsPart returns the part that applies plans to the tunnels. It has no Run, because the
// tunnels must outlive all other parts; see runMember.
func (m *member) tunnelsPart() host.Part {
	return host.Part{
		Name: "tunnels", Problems: m.tunnelProblems,
		Apply: func(_ view.Now, p plan.Plan) error { return m.engine.Apply(p.Tunnels()) },
	}
}

// onEveryPlan adapts notify to host.Part.Apply, for parts that read the plan themselves.
func onEveryPlan(notify func()) func(view.Now, plan.Plan) error {
	return func(view.Now, plan.Plan) error {
		notify()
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

// startParts runs the parts in g.
func (m *member) startParts(ctx context.Context, g *errgroup.Group, parts []host.Part) {
	for _, p := range parts {
		switch {
		case p.Run == nil: // nothing to start
		case p.Optional:
			g.Go(func() error {
				keepRunning(ctx, p, m.reported, m.log)
				return nil
			})
		default:
			g.Go(func() error {
				err := p.Run(ctx)
				if ctx.Err() != nil && errors.Is(err, net.ErrClosed) {
					return nil // another part closed first during shutdown
				}
				return err
			})
		}
	}
}

// listProblems polls all parts of this member for their problems.
func (m *member) listProblems() []problem.Problem {
	var out []problem.Problem
	for _, p := range m.activeParts {
		if p.Problems != nil {
			out = slices.Concat(out, p.Problems())
		}
	}
	return out
}

// memberServer returns a controller's server for members and for the other controllers.
func (m *member) memberServer(r *replica) *http.Server {
	members := &api.ControllerService{
		View: m.view, Proposer: proposer.Forwarder{Cluster: r.cluster}, Enter: r.Enter,
		Rates: api.NewRates(), Spread: m.gossip.Say, Followers: m.controller.followers, Heartbeats: m.controller.heartbeats,
		Holds: r.catchUp.Hear, // learns how much of the log each member has, for use after a restore

		Documents: m.controller.documentService(),
	}
	controllers := api.ClusterService{ControllerService: members, Cluster: r.cluster}
	return r.catchUp.Mount(api.ControllerServer(controllers, m.auditor.witnessService(api.Caller), m.controller))
}
