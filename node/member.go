package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/consensus/trust"
	"warren/feature/jobs/direct"
	"warren/feature/sessions/forwards"
	"warren/feature/sessions/hostshell"
	"warren/gateway"
	"warren/gateway/clients"
	"warren/gateway/dial"
	"warren/gateway/reach"
	"warren/gateway/subnet"
	"warren/gateway/wake"
	"warren/mesh"
	"warren/mesh/engine"
	"warren/mesh/identity"
	"warren/mesh/relay"
	"warren/node/api"
	"warren/node/clone"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/power"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
	"warren/session"
	"warren/session/broker"
	"warren/session/holder"
	"warren/session/shell"
)

// saveEvery is how often new endpoints of others reach the disk at most.
const saveEvery = 200 * time.Millisecond

// member is a member at work: its parts, and what joins them.
type member struct {
	*daemon
	view      *view.Cache
	engine    *engine.Engine
	clients   *clients.Server
	hub       *broker.Hub
	broker    *broker.Broker
	terminals *shell.Terminals
	gossip    *gossiper
	auditor   *auditor
	power     *power.Monitor
	port      *peertls.Listener
	presence  *api.Presence
	proposer  proposer.Proposer
	follower  *follower
	lans      *reach.Monitor
	reporting *reporting
	forwards  *forwards.Table
	direct    *direct.Table
	names     *names.Publisher
	exit      *exitChoice
	// ownRunner is how this node reaches its own jobs.
	ownRunner *peertls.Pipe
	// subnet is nil in userspace mode.
	subnet *subnet.Forwarder
	// neighbours are the MAC addresses of a gateway's hosts.
	neighbours *wake.Neighbours
	// monitoring is nil but on controllers.
	monitoring *monitoring
	// On controllers: their way to the leader, and their copy of the log once it
	// is open.
	cluster *proposer.Cluster
	replica atomic.Pointer[replica]
	plan    atomic.Pointer[plan.Plan]
	public  *public
	// run is this process's; clones has seen others, and repeat asks for another
	// statement of where this machine is.
	run    clone.Run
	clones clone.Watcher
	repeat chan struct{}
	// Where this machine is a relay, that and its ports.
	relay    *relay.Server
	services *identity.RelayService
	// active are the parts that take plans and report problems.
	active []part
}

// runMember runs a member until ctx ends. Parts start in the order in which they
// need each other, and end together with ctx.
func (d *daemon) runMember(ctx context.Context, listeners []net.Listener) error {
	m := &member{daemon: d, run: clone.NewRun(), repeat: make(chan struct{}, 1), ownRunner: peertls.NewPipe()}
	defer m.close()
	if err := m.open(ctx); err != nil {
		return err
	}
	if m.view.Now().Log == nil {
		if err := m.follower.fetch(ctx); err != nil {
			return err
		}
		if err := m.openController(); err != nil {
			return err
		}
	}
	if m.cluster == nil && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(collectFrom(m.engine.Mode()))
	}
	// The engine goes last: what the others say while they end travels through
	// its tunnels.
	under, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	tunnels, above := errgroup.WithContext(under)
	tunnels.Go(func() error { return m.engine.Run(under) })
	tunnels.Go(func() error {
		defer stop()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(above, cancel)()
		return m.runParts(ctx, listeners)
	})
	return tunnels.Wait()
}

// runParts runs everything but the tunnels.
func (m *member) runParts(ctx context.Context, listeners []net.Listener) error {
	m.active = []part{m.tunnels()}
	if err := m.converge(); err != nil { // the overlay's addresses, before anybody listens on them
		return err
	}
	if m.now().Revoked {
		_ = m.files.EndTerminals() // otherwise they expire; nobody can reach them
		return fault.New(fault.Denied, "this machine was revoked and is no longer in mesh %q", m.membership().MeshName).
			Try("warren leave, then join with a new link").Because("revoked")
	}
	if err := m.sessions(ctx); err != nil {
		return err
	}
	if err := m.openGossip(ctx); err != nil {
		return err
	}
	m.reporting = m.openReporting()
	m.forwards = m.openForwards()
	m.direct = direct.NewTable()
	m.names = m.openNames()
	if m.cluster != nil {
		m.monitoring = m.openMonitoring()
	}
	m.active = m.parts(listeners)
	if err := m.converge(); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	m.start(ctx, g, m.active)
	if m.owned() {
		m.offerConsole(ctx)
	}
	m.running.Store(m.api())
	m.ready.Store(true)
	if m.cfg.Ready != nil {
		m.cfg.Ready()
	}
	err := errors.Join(g.Wait(), m.auditor.close())
	m.running.Store(nil)
	m.ready.Store(false)
	return err
}

// open makes the parts; none runs yet.
func (m *member) open(ctx context.Context) error {
	var err error
	if m.view, err = view.Open(m.mesh, patientStorage{m.files.View()}); err != nil {
		return m.badView(err)
	}
	if m.view.Now().Log == nil && len(m.member.Controllers) == 0 {
		return fault.New(fault.Invalid, "the state folder %s is incomplete: the view is missing", m.cfg.Dir).Try("restore it from a backup")
	}
	m.auditor = m.openAuditor()
	m.power = m.openPower()
	m.exit = m.openExitChoice()
	if err := m.openEngine(ctx); err != nil {
		return err
	}
	m.clients = m.openClients()
	m.presence = api.NewPresence(m.engine, m.now)
	anyone, browsers, err := m.openRelay()
	if err != nil {
		return err
	}
	m.port, err = peertls.NewListener(peertls.Config{Key: m.key, Admit: m.admit, Anyone: anyone, Browsers: browsers, Log: m.log.With("part", "port")}, peertls.Enrol, peertls.Node, peertls.Raft)
	if err != nil {
		return err
	}
	m.follower = newFollower(m)
	return m.openController()
}

// close gives back the ports and the device of what did not get to run.
func (m *member) close() {
	if m.relay != nil {
		m.relay.Close()
	}
	if m.engine != nil {
		m.engine.Close()
	}
}

// openController opens a controller's replica, where its folder takes changes.
func (m *member) openController() error {
	m.proposer = m.remote()
	if log := m.view.Now().Log; log == nil || !log.IsController(m.key.ID()) {
		return nil
	}
	m.cluster = &proposer.Cluster{Remote: m.remote(), Self: m.key.ID(), IsController: m.isController}
	m.proposer = m.cluster
	err := m.openReplica()
	if platform.Unwritable(err) {
		m.wrong.Report(idle())
		m.log.Error("controller keeps no log, since its folder takes no changes", "err", err)
		return nil
	}
	return err
}

// remote asks any controller but this machine.
func (m *member) remote() proposer.Remote {
	return proposer.Remote{Key: m.key, Controllers: m.knownControllers}
}

// isController tells that this machine is a controller at work.
func (m *member) isController() bool {
	r := m.replica.Load()
	return r != nil && r.isController()
}

// badView says what to do about a view that cannot be used. A machine that
// knows controllers from its invite gets it anew from them.
func (m *member) badView(err error) error {
	kind, hint := fault.Invalid, "move it away; this machine fetches it anew"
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
	case m.cfg.Up.Tun == "kernel":
		mode = engine.ModeKernel
	case platform.MayTun():
		mode = engine.ModeAuto
	}
	m.public = newPublic(m.cfg.Up, m.log)
	m.engine, err = engine.Await(ctx, engine.Options{
		Port: uint16(m.listen.Port), Mode: mode, Loopback: m.cfg.Up.Loopback, //nolint:gosec // checked by Check
		WireGuard: [32]byte(tunnel.WireGuard), Disco: [32]byte(tunnel.Disco),
		ExtraEndpoints: m.public.endpoints, Controllers: m.controllerAddresses, Log: m.log,
	}, func(err error) {
		m.log.Warn("waited for the network adapters", "err", err)
		m.wrong.Report(noAdapters(err))
	})
	m.wrong.Resolve(problem.PartFailed, tunnelPart)
	if errors.Is(err, engine.ErrPortTaken) {
		return fault.New(fault.Conflict, "UDP port %d is in use by another program or another warren node", m.listen.Port).Try("--listen :PORT with another PORT").Because("port")
	}
	if errors.Is(err, engine.ErrNoDevice) {
		return fault.New(fault.Unavailable, "%w", err).Try("--tun userspace, or auto")
	}
	if err != nil {
		return err
	}
	if platform.MayBe(trust.RoleGateway) != nil { // forwarding says so, should its record make it one
		return nil
	}
	lan := dial.Dialer{Plan: func() gateway.Plan { return m.now().Gateway }, Loopback: m.cfg.Up.Loopback}
	m.engine.Forward(engine.Forwarder{Dial: lan.Dial, Ping: lan.Ping, InLAN: lan.InLAN, Join: session.Join})
	return nil
}

// sessions opens the overlay sockets of the sessions.
func (m *member) sessions(ctx context.Context) error {
	at := netip.AddrPortFrom(m.mesh.Address(m.key.ID()), mesh.SessionPort)
	socket, err := m.engine.ListenPacket(at)
	if err != nil {
		return fmt.Errorf("session socket: %w", err)
	}
	m.hub, err = broker.NewHub(broker.HubConfig{
		Socket: socket, AllowCandidate: m.mesh.Prefix().Contains, AckPause: time.Millisecond, Log: m.log,
	})
	if err != nil {
		return err
	}
	m.terminals = shell.NewTerminals(&holder.Dialer{Socket: m.cfg.Dir.HolderSocket(), Helper: m.cfg.Helper, HostFiles: m.cfg.Up.HostFiles}, m.log)
	m.neighbours = m.openNeighbours()
	m.broker, err = broker.New(broker.Config{
		Key: m.key, Mesh: m.mesh, Hub: m.hub, Kinds: m.kinds(), HostKinds: m.hostKinds(), Serves: m.servesHost, Audit: m.onSession, Log: m.log,
	})
	if err != nil {
		return err
	}
	m.broker.Apply(m.now().Session)
	return nil
}

// admit decides who may speak which protocol on the node port.
func (m *member) admit(id identity.NodeID, _ ed25519.PublicKey, protocol string) error {
	waits := m.cluster != nil && m.replica.Load() == nil // see memberPort
	if !m.isController() && (!waits || protocol != peertls.Node) {
		return errors.New("this machine is no controller")
	}
	log := m.view.Now().Log
	switch protocol {
	case peertls.Enrol:
		return nil
	case peertls.Node:
		// Who was a member gets in to be told of it: see ControllerService.
		if d, ok := log.Device(id); !ok || d.Client != nil {
			return fmt.Errorf("node %s is no member", id.Short())
		}
		return nil
	case peertls.Raft:
		if !log.IsController(id) {
			return fmt.Errorf("node %s is no controller", id.Short())
		}
		return nil
	}
	return fmt.Errorf("unknown protocol %q", protocol)
}

// peerAt names the peer with an overlay address.
func (m *member) peerAt(a netip.Addr) (identity.NodeID, bool) {
	for _, p := range m.now().Mesh.Peers {
		for _, own := range p.Addresses {
			if own == a {
				return p.ID, true
			}
		}
	}
	return identity.NodeID{}, false
}

// now is the plan in force.
func (m *member) now() plan.Plan {
	if p := m.plan.Load(); p != nil {
		return *p
	}
	return plan.Plan{}
}

// api is this member as handlers see it.
func (m *member) api() *api.Member {
	return &api.Member{
		Self: m.key.ID(), Files: m.files, View: m.view, Plan: m.now, Proposer: m.proposer, Clients: m.clientGateway(),
		Engine: m.engine, Presence: m.presence, Gossip: m.gossip, Hub: m.hub, Broker: m.broker, Opened: api.NewOpened(), SharedReads: api.NewSharedReads(m.key.ID(), runtime.GOOS),
		Controllers: m.controllerStates, Contact: m.follower.contact, Clocks: m.clocks, Audit: m.auditor.api(),
		HostKeys: &hostshell.Keys{Path: m.files.HostKeysPath()}, HostProber: m.hostProber(),
		Backup: m.backup, GatewayState: m.gatewayState, Problems: m.problems, Forwards: m.forwards, Names: m.names, Exit: m.exit,
		Direct: m.direct, Actions: actions, Links: m.reporting.links,
		Terminals: m.terminals, TerminalHosts: api.NewTerminalHosts(m.files),
		Fleet: m.reporting.links, Metrics: m.reporting.metrics, Inventory: m.reporting.inventory,
		OwnRunner: m.ownRunner.Dial, Log: m.log.With("part", "api"),
	}
}
