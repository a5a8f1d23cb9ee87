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

// saveEvery is how often new endpoints of others reach the disk at most.
const saveEvery = 200 * time.Millisecond

// member is a member at work: its parts, and what joins them.
type member struct {
	*daemon
	view     *view.Cache
	engine   *engine.Engine
	gossip   *gossiper
	auditor  *auditor
	power    *power.Monitor
	port     *peertls.Listener
	proposer proposer.Proposer
	follower *follower
	links    *controller.Links
	// presence is what the controllers say in a large mesh; on one of them, its own word.
	presence *heartbeat.Table
	outbox   *outbox.Outbox
	// retention is the clock by which old data is deleted.
	retention *steady.Clock
	// host is what features and handlers use of all this.
	host host.Host
	// controller is nil but on controllers.
	controller *serving
	// On controllers: their way to the leader, and their copy of the log once it
	// is open.
	cluster *proposer.Cluster
	replica atomic.Pointer[replica]
	plan    atomic.Pointer[plan.Plan]
	// replanned tells of each new plan, and powered of each sleep and waking.
	replanned, powered wake.Signal
	powerState         powerState
	public             *public
	// run is this process's; clones has seen others, and repeat asks for another
	// statement of where this machine is.
	run    clone.Run
	clones clone.Watcher
	repeat chan struct{}
	// Where this machine is a relay, that and its ports.
	relay    *relay.Server
	services *identity.RelayService
	// downloads is nil but on a controller that is no relay.
	downloads *landing.Downloads
	// active are the parts that take plans and report problems.
	active []host.Part
	// discardedUntil is when the controller was restored with --discard-newer, in Unix milliseconds, or 0.
	discardedUntil atomic.Int64
	// converging lets one plan at a time reach them.
	converging sync.Mutex
}

// runMember runs a member until ctx ends. Parts start in the order in which they
// need each other, and end together with ctx.
func (d *daemon) runMember(ctx context.Context, listeners []net.Listener) error {
	m := &member{daemon: d, run: clone.NewRun(), repeat: make(chan struct{}, 1)}
	m.retention = m.newRetentionClock()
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
	m.openFeatures()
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
	m.active = []host.Part{m.tunnels()}
	if err := m.converge(); err != nil { // the overlay's addresses, before anybody listens on them
		return err
	}
	if m.now().Revoked {
		_ = m.files.EndTerminals() // otherwise they expire; nobody can reach them
		return fault.New(fault.Denied, "this machine was revoked and is no longer in mesh %q", m.membership().MeshName).
			Try("warren leave, then join with a new link").Because("revoked")
	}
	if err := m.openGossip(ctx); err != nil {
		return err
	}
	parts, err := m.parts(listeners)
	if err != nil {
		return err
	}
	m.active = parts
	if err := m.converge(); err != nil {
		return err
	}
	ctx, release := delayStop(ctx, parts)
	defer release()
	g, ctx := errgroup.WithContext(ctx)
	m.start(ctx, g, m.active)
	if m.host.Machine.Private() { // its owner sees there who may do what
		m.offerConsole(ctx)
	}
	m.running.Store(m.api())
	m.ready.Store(true)
	if m.cfg.Ready != nil {
		m.cfg.Ready()
	}
	err = errors.Join(g.Wait(), m.auditor.close())
	m.running.Store(nil)
	m.ready.Store(false)
	return err
}

// open makes the parts; none runs yet.
func (m *member) open(ctx context.Context) error {
	var err error
	if m.view, err = view.OpenFor(m.key.ID(), m.mesh, patientStorage{m.files.View()}); err != nil {
		return m.badView(err)
	}
	if m.view.Now().Log == nil && len(m.member.Controllers) == 0 {
		return fault.New(fault.Invalid, "the state folder %s is incomplete: the view is missing", m.cfg.Dir).Try("restore it from a backup")
	}
	m.auditor = m.openAuditor()
	m.power = m.openPower()
	if err := m.openEngine(ctx); err != nil {
		return err
	}
	anyone, browsers, err := m.openToAnyone()
	if err != nil {
		return err
	}
	m.port, err = peertls.NewListener(peertls.Config{
		Key: m.key, Admit: m.admit, Anyone: anyone, Browsers: browsers, PassDomain: m.cfg.Up.Ingress, Log: m.log.With("part", "port"),
	}, peertls.Enrol, peertls.Node, peertls.Raft)
	if err != nil {
		return err
	}
	m.follower, m.presence = newFollower(m), heartbeat.NewTable(m.mesh)
	m.links = &controller.Links{Controllers: m.nearestControllers, Connect: m.connect, Reachable: func() bool {
		return slices.ContainsFunc(m.controllerStates(context.Background()), func(c api.Controller) bool { return c.Reachable })
	}}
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
	m.cluster = &proposer.Cluster{
		Remote: m.remote(), Self: m.key.ID(), IsController: m.isController, Fenced: m.isFenced,
		Upgraded: m.noteUpgrade(), OnProbation: update.OnProbation,
	}
	m.proposer = m.cluster
	err := m.openReplica()
	if disk.Unwritable(err) {
		m.wrong.Report(idle())
		m.log.Error("controller keeps no log, since its folder takes no changes", "err", err)
		return nil
	}
	return err
}

// remote asks any controller but this machine.
func (m *member) remote() proposer.Remote {
	return proposer.Remote{Key: m.key, Proxy: m.proxy, Controllers: m.knownControllers}
}

// isController tells that this machine is a controller at work.
func (m *member) isController() bool {
	r := m.replica.Load()
	return r != nil && r.isController()
}

// badView says what to do about a view that cannot be used. A machine that
// knows controllers from its invite gets it anew from them.
func (m *member) badView(err error) error {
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
	case m.cfg.Up.Tun == "kernel":
		mode = engine.ModeKernel
	case platform.MayTun():
		mode = engine.ModeAuto
	}
	m.public = newPublic(m.cfg.Up, m.log)
	m.engine, err = engine.Await(ctx, engine.Options{
		Port: uint16(m.listen.Port), Mode: mode, Loopback: m.cfg.Up.Loopback, // checked by Check
		WireGuard: [32]byte(tunnel.WireGuard), Disco: [32]byte(tunnel.Disco),
		ExtraEndpoints: m.public.endpoints, Controllers: m.controllerAddresses, Proxy: m.proxy, Log: m.log,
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
	return err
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
		if !log.IsController(id) || m.isFenced(id) {
			return fmt.Errorf("node %s is no controller", id.Short())
		}
		return nil
	}
	return fmt.Errorf("unknown protocol %q", protocol)
}

// now is the plan in force.
func (m *member) now() plan.Plan {
	if p := m.plan.Load(); p != nil {
		return *p
	}
	return plan.Plan{}
}

// api is this member as the kernel's handlers see it.
func (m *member) api() *api.Member {
	h := m.host
	return &api.Member{
		Self: m.key.ID(), Files: m.files, View: m.view, Plan: m.now, Proposer: m.proposer, Engine: m.engine, Gossip: m.gossip,
		Caller: h.Caller, Devices: h.Devices, Peers: h.Peers, Documents: h.Documents, Records: h.Records,
		SharedReads: api.NewSharedReads(m.key.ID(), runtime.GOOS), Audit: m.auditor.api(), Retention: m.retention,
		Controllers: m.controllerStates, Contact: m.follower.contact, Clocks: m.clocks, Backup: m.backup, Problems: m.problems,
		LogFormat: m.logFormat, AwaitCatchUp: m.awaitCatchUp, ExamineFeatures: m.cfg.Features.Examine, Log: m.log.With("part", "api"),
	}
}
