package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/fleet/outbox"
	"warren/fleet/update"
	"warren/internal/disk"
	"warren/internal/power"
	"warren/internal/steady"
	"warren/internal/wake"
	"warren/mesh/engine"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/mesh/lan"
	"warren/mesh/relay"
	"warren/node/api"
	"warren/node/clone"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/landing"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
)

// viewSaveInterval is the shortest time between two saves of other machines' new endpoints.
const viewSaveInterval = 200 * time.Millisecond

// member is the running node of a machine that belongs to a mesh. It holds the subsystems and
// connects them in a loop: updates arrive in the view, converge computes from it the plan (this
// machine's desired configuration), and every part (a long-running component) applies the plan.
type member struct {
	*daemon
	view     *view.Cache    // local copy of the trust log (who is a member) and the policy
	engine   *engine.Engine // the WireGuard tunnels
	gossip   *gossiper
	auditor  *auditor
	power    *power.Monitor
	port     *peertls.Listener // the node port, which other machines reach outside the tunnels
	proposer proposer.Proposer // submits changes of the mesh's state to Raft
	follower *follower         // streams updates from the controllers into the view
	links    *controller.Links // shared connections to the controllers
	// presence holds, in a large mesh, who is online according to the controllers. A controller
	// fills it from its own observations.
	presence *heartbeat.Table
	outbox   *outbox.Outbox // reports that await delivery to the controllers
	// retention is the clock by which old data is deleted.
	retention *steady.Clock
	// host is the interface through which features and handlers use this member.
	host host.Host
	// controller is nil except on controllers.
	controller *controllerHost
	// cluster sends proposals to the Raft leader, and replica is the local copy of the log once it
	// is open. Both are nil except on controllers.
	cluster *proposer.Cluster
	replica atomic.Pointer[replica]
	plan    atomic.Pointer[plan.Plan]
	beacon  atomic.Pointer[lan.Beacon] // nil unless discovery in the LAN is running

	replanned    wake.Signal // raised for each new plan
	powerChanged wake.Signal // raised for each sleep and wake-up
	powerState   powerState
	public       *publicResolver

	runID      clone.Run     // identifies this process in its endpoint statements
	clones     clone.Watcher // detects other processes with the same key
	reannounce chan struct{} // requests a new statement of this machine's endpoints

	// relay and relayService, which has its ports, are nil unless this machine is a relay.
	relay        *relay.Server
	relayService *identity.RelayService
	// downloads is nil except on a controller that is not a relay.
	downloads *landing.Downloads
	// activeParts are the parts that receive plans and report problems.
	activeParts []host.Part
	// discardedUntil is when the controller was restored with --discard-newer, in Unix
	// milliseconds, or 0.
	discardedUntil atomic.Int64
	// convergeMu ensures that only one plan at a time is applied to the parts.
	convergeMu sync.Mutex
}

// runMember runs a member until ctx ends. Its parts start in dependency order, and stop together.
func (d *daemon) runMember(ctx context.Context, listeners []net.Listener) error {
	m := &member{daemon: d, runID: clone.NewRun(), reannounce: make(chan struct{}, 1)}
	m.retention = m.newRetentionClock()
	defer m.close()

	if err := m.openSubsystems(ctx); err != nil {
		return err
	}
	if m.view.Now().Log == nil {
		// The stored view is lost. Only the fetched one shows whether this is a controller.
		if err := m.follower.fetchMissingView(ctx); err != nil {
			return err
		}
		if err := m.openController(); err != nil {
			return err
		}
	}

	m.openFeatures()
	if m.cluster == nil && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(softMemoryLimit(m.engine.Mode()))
	}

	// The engine stops last, because the other parts send their final messages through its tunnels.
	engineCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g, groupCtx := errgroup.WithContext(engineCtx)
	g.Go(func() error { return m.engine.Run(engineCtx) })
	g.Go(func() error {
		defer stop()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(groupCtx, cancel)()
		return m.runParts(ctx, listeners)
	})
	return g.Wait()
}

// runParts runs everything but the tunnels.
func (m *member) runParts(ctx context.Context, listeners []net.Listener) error {
	m.activeParts = []host.Part{m.tunnelsPart()}
	if err := m.converge(); err != nil { // sets up the overlay's addresses before any part listens
		return err
	}
	if m.currentPlan().Revoked {
		_ = m.files.EndTerminals() // on failure, the unreachable terminals expire by themselves
		return fault.New(fault.Denied, "this machine was revoked and is no longer in mesh %q", m.membership().MeshName).
			Try("warren leave, then join with a new link").Because("revoked")
	}

	// Create the other parts, and give them the plan before they run.
	if err := m.openGossip(ctx); err != nil {
		return err
	}
	parts, err := m.listParts(listeners)
	if err != nil {
		return err
	}
	m.activeParts = parts
	if err := m.converge(); err != nil {
		return err
	}

	ctx, release := delayStop(ctx, parts)
	defer release()
	g, ctx := errgroup.WithContext(ctx)
	m.startParts(ctx, g, m.activeParts)
	if m.host.Machine.Private() { // a personal machine: the console shows its owner who may do what
		m.offerConsole(ctx)
	}

	// The local API serves this member until the parts have stopped.
	m.running.Store(m.forAPI())
	m.ready.Store(true)
	if m.cfg.Ready != nil {
		m.cfg.Ready()
	}

	err = errors.Join(g.Wait(), m.auditor.close())
	m.running.Store(nil)
	m.ready.Store(false)
	return err
}

// openSubsystems creates the subsystems without running them.
func (m *member) openSubsystems(ctx context.Context) error {
	var err error
	if m.view, err = view.OpenFor(m.key.ID(), m.mesh, retryingStorage{m.files.View()}); err != nil {
		return m.unusableViewError(err)
	}
	if m.view.Now().Log == nil && len(m.member.Controllers) == 0 {
		return fault.New(fault.Invalid, "the state folder %s is incomplete: the view is missing", m.cfg.Dir).Try("restore it from a backup")
	}

	m.auditor = m.openAuditor()
	m.power = m.openPower()
	if err := m.openEngine(ctx); err != nil {
		return err
	}

	// The node port also serves relay clients and browsers, which prove no node key.
	anyone, browsers, err := m.openToAnyone()
	if err != nil {
		return err
	}
	m.port, err = peertls.NewListener(peertls.Config{
		Key: m.key, Admit: m.admitPeer, Anyone: anyone, Browsers: browsers, PassDomain: m.cfg.Up.Ingress, Log: m.log.With("part", "port"),
	}, peertls.Enrol, peertls.Node, peertls.Raft)
	if err != nil {
		return err
	}

	m.follower = newFollower(m)
	m.presence = heartbeat.NewTable(m.mesh)
	m.links = &controller.Links{Controllers: m.nearestControllers, Connect: m.controllerTransport, Reachable: func() bool {
		return slices.ContainsFunc(m.controllerStates(context.Background()), func(c api.Controller) bool { return c.Reachable })
	}}
	return m.openController()
}

// close releases the ports and the tunnel device of subsystems that were opened but never ran.
func (m *member) close() {
	if m.relay != nil {
		m.relay.Close()
	}
	if m.engine != nil {
		m.engine.Close()
	}
}

// openController chooses the proposer and, on a controller, opens the replica. An unwritable state
// directory is reported as a problem, not returned as an error.
func (m *member) openController() error {
	m.proposer = m.remoteProposer()
	if log := m.view.Now().Log; log == nil || !log.IsController(m.key.ID()) {
		return nil
	}

	m.cluster = &proposer.Cluster{
		Remote: m.remoteProposer(), Self: m.key.ID(), IsController: m.isController, Fenced: m.isFenced,
		HasOutdatedMembers: m.hasOutdatedMembers, RaiseInterval: 30 * time.Second, OnProbation: update.OnProbation,
	}
	m.proposer = m.cluster

	err := m.openReplica()
	if disk.Unwritable(err) {
		m.reported.Report(controllerIdleProblem())
		m.log.Error("controller keeps no log, since its folder takes no changes", "err", err)
		return nil
	}
	return err
}

// remoteProposer returns a proposer that calls any controller other than this machine.
func (m *member) remoteProposer() proposer.Remote {
	return proposer.Remote{Key: m.key, Proxy: m.proxy, Controllers: m.knownControllers}
}

// isController reports whether this machine is a controller whose replica is open.
func (m *member) isController() bool {
	r := m.replica.Load()
	return r != nil && r.isController()
}

// unusableViewError adds a hint to the error from opening the stored view. A machine that knows
// controllers from its invite can fetch the view again; any other needs a backup.
func (m *member) unusableViewError(err error) error {
	kind := fault.Invalid
	hint := "move it away; this machine fetches it anew"
	if errors.Is(err, platform.ErrCorrupt) {
		kind = fault.Internal
	} else {
		err = fmt.Errorf("%s: %w", m.cfg.Dir.View(), err)
	}
	if len(m.member.Controllers) == 0 {
		hint = "restore it from a backup"
	}
	return fault.New(kind, "%w", err).Try("%s", hint)
}

func (m *member) openEngine(ctx context.Context) error {
	tunnel, err := m.files.EnsureTunnel()
	if err != nil {
		return err
	}

	mode := engine.ModeUserspace
	switch {
	case m.cfg.Up.Loopback || m.cfg.Up.Tun == "userspace":
		// Stay in userspace.
	case m.cfg.Up.Tun == "kernel":
		mode = engine.ModeKernel
	case platform.MayTun():
		mode = engine.ModeAuto
	}

	m.public = newPublicResolver(m.cfg.Up, m.log)
	m.engine, err = engine.Await(ctx, engine.Options{
		Port: uint16(m.listen.Port), Mode: mode, Loopback: m.cfg.Up.Loopback, // Up.Check has validated the port
		WireGuard: [32]byte(tunnel.WireGuard), Disco: [32]byte(tunnel.Disco),
		ExtraEndpoints: m.public.currentEndpoints, Controllers: m.controllerAddresses, Proxy: m.proxy, Log: m.log,
	}, func(err error) {
		m.log.Warn("waited for the network adapters", "err", err)
		m.reported.Report(noAdaptersProblem(err))
	})
	m.reported.Resolve(problem.PartFailed, tunnelPartName)
	if errors.Is(err, engine.ErrPortTaken) {
		return fault.New(fault.Conflict, "UDP port %d is in use by another program or another warren node", m.listen.Port).Try("--listen :PORT with another PORT").Because("port")
	}
	if errors.Is(err, engine.ErrNoDevice) {
		return fault.New(fault.Unavailable, "%w", err).Try("--tun userspace, or auto")
	}
	return err
}

// admitPeer decides which machine may use which protocol on the node port.
func (m *member) admitPeer(id identity.NodeID, _ ed25519.PublicKey, protocol string) error {
	// A controller whose Raft log is not open yet still admits members, in order to send them on to
	// the next controller.
	awaitsLog := m.cluster != nil && m.replica.Load() == nil
	servesWhileWaiting := awaitsLog && protocol == peertls.Node
	if !m.isController() && !servesWhileWaiting {
		return errors.New("this machine is no controller")
	}

	log := m.view.Now().Log
	switch protocol {
	case peertls.Enrol:
		return nil // a joining machine's key is not known yet
	case peertls.Node:
		// A former member may connect, so that it learns of its removal; see api.ControllerService.
		d, ok := log.Device(id)
		isStockClient := d.Client != nil // plain WireGuard, without warren
		if !ok || isStockClient {
			return fmt.Errorf("node %s is no member", id.Short())
		}
		return nil
	case peertls.Raft:
		// A fenced controller belongs to the old cluster that a restore has replaced.
		if !log.IsController(id) || m.isFenced(id) {
			return fmt.Errorf("node %s is no controller", id.Short())
		}
		return nil
	}
	return fmt.Errorf("unknown protocol %q", protocol)
}

// currentPlan returns the plan in force, or an empty plan before the first one.
func (m *member) currentPlan() plan.Plan {
	if p := m.plan.Load(); p != nil {
		return *p
	}
	return plan.Plan{}
}

// isLargeMesh reports whether the mesh is so large that it gossips in separate pools.
func (m *member) isLargeMesh() bool { return m.currentPlan().Pool != nil }

// forAPI returns this member as the core's API handlers see it.
func (m *member) forAPI() *api.Member {
	h := m.host
	return &api.Member{
		Self: m.key.ID(), Files: m.files, View: m.view, Plan: m.currentPlan, Proposer: m.proposer, Engine: m.engine, Gossip: m.gossip,
		Caller: h.Caller, Devices: h.Devices, Peers: h.Peers, Documents: h.Documents, Records: h.Records,
		SharedReads: api.NewSharedReads(m.key.ID(), runtime.GOOS), Audit: m.auditor.forAPI(), Retention: m.retention,
		Controllers: m.controllerStates, Contact: m.follower.lastContact, Clocks: m.queryClocks, Backup: m.backupState, Problems: m.listProblems,
		LogFormat: m.logFormat, AwaitCatchUp: m.awaitCatchUp, GiveUp: m.giveUpOnMembers, ExamineFeatures: m.cfg.Features.Examine,
		Log: m.log.With("part", "api"),
	}
}
