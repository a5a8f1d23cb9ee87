package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go4.org/mem"
	"golang.org/x/sync/errgroup"
	"tailscale.com/control/controlknobs"
	"tailscale.com/envknob"
	"tailscale.com/health"
	"tailscale.com/net/netmon"
	"tailscale.com/net/netns"
	"tailscale.com/net/tstun"
	"tailscale.com/types/key"
	"tailscale.com/types/logger"
	"tailscale.com/util/eventbus"
	"tailscale.com/util/usermetric"
	"tailscale.com/wgengine"
	"tailscale.com/wgengine/magicsock"
	"tailscale.com/wgengine/router"
)

// ipStack makes sockets on overlay addresses. It is either the operating system's stack, or a stack
// inside this process.
type ipStack interface {
	setAddresses([]netip.Prefix) error
	listen(ctx context.Context, at netip.AddrPort) (net.Listener, error)
	dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
	close()
}

// Engine carries packets between this machine and its peers, over WireGuard tunnels. It is built on
// Tailscale's wgengine and magicsock ("the library"), without Tailscale's servers. Decrypted
// packets go to a TUN device in ModeKernel, and to an IP stack in this process in ModeUserspace.
// Peers without a direct path reach this machine through its home relay, to which it stays
// connected.
type Engine struct {
	opts   Options
	device string // the name of the TUN device, if any
	key    key.NodePrivate
	public key.NodePublic  // the public half of key
	disco  key.DiscoPublic // the public key for path discovery

	bus       *eventbus.Bus
	health    *health.Tracker
	monitor   *netmon.Monitor
	wg        wgengine.Engine
	sock      *magicsock.Conn
	tun       *tstun.Wrapper
	stack     ipStack
	bypass    *bypass // gets the node's ports past the host's firewall; nil in ModeUserspace
	router    router.Router
	deviceErr atomic.Pointer[error]

	tunnels     *tunnelTracker
	relayHealth *relayHealth
	bridges     proxyBridges  // connections to relays through a web proxy
	guard       guard         // checks and dispatches decrypted packets
	firstUse    chan struct{} // signals traffic to a network behind a gateway

	view      atomic.Pointer[view] // the applied configuration, indexed for the packet path
	endpoints endpoints
	home      homeRelay
	shutdown  func() // closes everything, once

	mu     sync.Mutex // serialises Apply; guards the following
	closed bool
	// homeFallback picks a home relay if the library takes too long to find the nearest.
	homeFallback *time.Timer
}

// New opens the port and the device, and returns an engine that is idle until Apply supplies peers.
// Unlike most constructors it opens resources, so that a taken port or a missing privilege is
// reported at once. A caller that does not go on to call Run must call Close.
func New(opts Options) (*Engine, error) { return openEngine(opts, netmon.New) }

// monitorFactory has the signature of netmon.New.
type monitorFactory func(*eventbus.Bus, logger.Logf) (*netmon.Monitor, error)

func openEngine(opts Options, newMonitor monitorFactory) (*Engine, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	if opts.Port, err = choosePort(opts.Port); err != nil {
		return nil, err
	}

	e := &Engine{
		opts: opts,
		key:  key.NodePrivateFromRaw32(mem.B(opts.WireGuard[:])), //nolint:staticcheck // the only constructor from raw bytes
		bus:  eventbus.New(),

		tunnels:     newTunnelTracker(),
		relayHealth: newRelayHealth(),
		firstUse:    make(chan struct{}, 1),
	}

	// On failure, undo closes what has been opened so far. On success it becomes e.shutdown.
	undo := cleanupStack{}
	defer func() { undo.run() }()
	undo.push(e.bus.Close)
	e.bridges = proxyBridges{proxy: opts.Proxy, log: opts.Log, open: map[string]bridge{}}
	undo.push(e.bridges.close)

	e.public = e.key.Public()
	discoKey := key.DiscoPrivateFromRaw32(mem.B(opts.Disco[:]))
	e.disco = discoKey.Public()
	e.view.Store(newView(Config{}, e.public, new(view), nil))
	e.health = health.NewTracker(e.bus)
	logf := libraryLog(opts.Log)

	setLibraryGlobals()

	if e.monitor, err = newMonitor(e.bus, logf); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoAdapters, err)
	}
	if opts.Loopback {
		// A monitor that is closed before it starts knows the current state but never watches for
		// changes. (netmon.NewStatic makes such a monitor, but magicsock panics on it.)
		e.monitor.Close()
	} else {
		undo.push(func() { e.monitor.Close() })
	}

	// Open the device, and start WireGuard on it.
	e.guard.view = &e.view
	userDev := newUserDevice(&e.guard)
	dev, rt, err := e.attachDevice(userDev, logf)
	if err != nil {
		return nil, err
	}
	e.router = rt

	knobs := new(controlknobs.Knobs)
	e.wg, err = wgengine.NewUserspaceEngine(logf, wgengine.Config{
		Tun:           dev,
		Router:        rt,
		NetMon:        e.monitor,
		HealthTracker: e.health,
		Metrics:       new(usermetric.Registry),
		ControlKnobs:  knobs,
		EventBus:      e.bus,
		ListenPort:    opts.Port,
		ForceDiscoKey: discoKey,
		OnDERPRecv:    e.onRelayed,
		SetSubsystem:  e.captureSubsystem,
	})
	if err != nil {
		return nil, fmt.Errorf("start wireguard engine: %w", err)
	}
	undo.push(e.wg.Close)

	if e.sock.LocalPort() != opts.Port { // the library silently takes another port if ours is busy
		return nil, fmt.Errorf("listen on udp port %d: %w", opts.Port, ErrPortTaken)
	}
	if opts.Loopback {
		if err := e.pinToLoopback(opts.Port); err != nil {
			return nil, err
		}
		// The library would treat a machine that has only loopback as offline.
		e.sock.SetNetworkUp(true)
	}
	e.endpoints.init(e)
	e.subscribeToEvents(&undo)

	e.installCallbacks()

	// Connect the local receivers of packets, and let packets flow.
	e.configureGuard()
	if err := e.attachStack(userDev); err != nil {
		return nil, err
	}
	undo.push(e.stack.close)
	undo.push(e.guard.transit.close)
	e.guard.installHooks(e.tun)
	e.tun.Start()

	e.endpoints.watchNetwork()
	e.shutdown = sync.OnceFunc(undo.handOver())
	return e, nil
}

// setLibraryGlobals adjusts the library's process-wide settings.
func setLibraryGlobals() {
	// Without this setting the library sends all local addresses to peers, including the overlay's.
	// We supply the usable addresses ourselves.
	const omit = "TS_DEBUG_OMIT_LOCAL_ADDRS"
	if !envknob.Bool(omit) {
		envknob.Setenv(omit, "true")
	}

	// The library would mark its sockets or bind them to an interface, to keep tunnel packets out
	// of the tunnel. That needs root, and our routing rules already do the job.
	netns.SetEnabled(false)
}

// installCallbacks makes the library look up peers in the engine and report to it, in place of
// Tailscale's control server.
func (e *Engine) installCallbacks() {
	e.wg.SetPeerByIPPacketFunc(e.peerByIP)
	e.wg.SetPeerConfigFunc(e.peerConfig)
	e.wg.SetPeerForIPFunc(e.peerNode)
	e.wg.SetPeerSessionStateFunc(e.tunnels.onSessionState)
	e.sock.InstallCaptureHook(e.onDisco)
	e.sock.SetHomeless(true) // no home relay until Apply supplies relays
	e.wg.SetStatusCallback(e.endpoints.onStatus)

	// The library changes the home relay only while it believes that its control server is
	// connected. We publish the home relay by other means.
	e.health.GotStreamedMapResponse()
}

func (e *Engine) configureGuard() {
	e.guard.port = e.sock.LocalPort
	e.guard.isKernelMode = e.opts.Mode == ModeKernel
	e.guard.udpSockets.mtu = e.opts.MTU
	e.guard.udpSockets.inject = e.guard.sendPacket
	e.guard.udpSockets.isSelf = func(a netip.Addr) bool { return e.view.Load().isSelf(a) }
}

// attachStack sets the IP stack that Listen and Dial use in the engine's mode.
func (e *Engine) attachStack(userDev *userDevice) error {
	if e.opts.Mode == ModeKernel {
		e.stack = e.bypass
		return nil
	}

	const handleLocal = true // packets to the stack's own addresses stay inside it
	stack, err := newUserStack(e.guard.routeFromStack, e.opts.MTU, handleLocal)
	if err != nil {
		return err
	}
	userDev.ownStack.Store(stack)
	e.stack = stack
	return nil
}

// captureSubsystem stores the parts that wgengine creates and exposes in no other way.
func (e *Engine) captureSubsystem(part any) {
	switch p := part.(type) {
	case *magicsock.Conn:
		e.sock = p
	case *tstun.Wrapper:
		e.tun = p
	}
}

// subscribeToEvents follows changes of the home relay, and the reopening of magicsock's sockets,
// which happens on a new network and after some errors.
func (e *Engine) subscribeToEvents(undo *cleanupStack) {
	client := e.bus.Client("warren/engine")
	undo.push(client.Close)
	eventbus.SubscribeFunc(client, e.onHomeChanged)
	eventbus.SubscribeFunc(client, func(u router.PortUpdate) {
		if u.UDPPort != e.opts.Port {
			e.opts.Log.Warn("lost the udp port to another program", "port", e.opts.Port, "now", u.UDPPort)
		}
		if e.opts.Loopback {
			if err := e.pinToLoopback(u.UDPPort); err != nil {
				e.opts.Log.Error("bound no socket to loopback", "err", err)
			}
		}
		e.endpoints.refresh()
	})
}

// Run serves until ctx ends, then closes the tunnels, the device and all
// sockets. It is called once.
func (e *Engine) Run(ctx context.Context) error {
	defer e.Close()

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		e.assistTunnels(ctx)
		return nil
	})
	g.Go(func() error {
		e.monitorHome(ctx)
		return nil
	})
	g.Go(func() error { return e.monitorDevice(ctx) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-e.wg.Done():
			if e.device != "" {
				return fmt.Errorf("the network device %s is gone: another program deleted it", e.device)
			}
			return errors.New("the tunnel ended by itself")
		}
	})
	return g.Wait()
}

// Close shuts down an engine on which Run is not called. It may be called more than once.
func (e *Engine) Close() {
	e.mu.Lock()
	e.closed = true
	if e.homeFallback != nil {
		e.homeFallback.Stop()
	}
	e.mu.Unlock()
	e.shutdown()
}

// WireGuardPublic returns the public key of the tunnels.
func (e *Engine) WireGuardPublic() [32]byte { return e.public.Raw32() } //nolint:staticcheck // the only accessor for raw bytes

// DiscoPublic returns the public key for path discovery.
func (e *Engine) DiscoPublic() [32]byte { return e.disco.Raw32() } //nolint:staticcheck // the only accessor for raw bytes

// Port returns the UDP port in use.
func (e *Engine) Port() uint16 { return e.opts.Port }

// Device names the TUN device; it is empty in ModeUserspace.
func (e *Engine) Device() string { return e.device }

// Mode returns ModeKernel or ModeUserspace, never ModeAuto.
func (e *Engine) Mode() Mode { return e.opts.Mode }

// InKernel reports whether the mode is ModeKernel.
func (e *Engine) InKernel() bool { return e.opts.Mode == ModeKernel }

// cleanupStack runs clean-up functions in reverse order.
type cleanupStack struct{ fns []func() }

func (s *cleanupStack) push(f func()) { s.fns = append(s.fns, f) }

func (s *cleanupStack) run() {
	for i := len(s.fns) - 1; i >= 0; i-- {
		s.fns[i]()
	}
}

// handOver empties the stack, and returns a function that runs the removed clean-ups.
func (s *cleanupStack) handOver() func() {
	taken := cleanupStack{s.fns}
	s.fns = nil
	return taken.run
}
