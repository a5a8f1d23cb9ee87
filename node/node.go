package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/disk"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/diagnostics"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/passphrase"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
)

// Config configures a node.
type Config struct {
	Dir platform.Dir
	// Features are the capabilities that the node runs beside its core.
	Features host.Features
	// Console makes the console. If it is nil, the node serves none, and Begin must be nil too.
	Console NewConsole
	// Up holds the options of `warren up`, merged from the configuration file and the flags.
	Up platform.Config
	// Ready is called once, when the socket serves and the overlay is up.
	Ready func()
	// Begin applies to a machine that is in no mesh. If it is set, the node serves a page for
	// creating a mesh, calls Begin with the page's URL, and continues as the new mesh's first node.
	// If it is nil, Run fails on such a machine.
	Begin func(url string)
	// Name is this machine's default name in a mesh that it creates.
	Name string
	// Version is the binary's version.
	Version string
	// Waiting is called if this machine has to wait for approval first. It may be nil, as may
	// Ready.
	Waiting func()
	// Helper is the command (path, name and arguments) that starts this binary as a helper process,
	// which calls Features.RunHelper. If the node is killed during a remote desktop session, the
	// helper releases the keyboard keys that were held. Without it they stay down until another
	// process calls RunHelper or somebody controls that display.
	Helper []string
	// SessionChanges receives a value when the service manager reports that somebody has logged in,
	// logged out or switched users. It may be nil.
	SessionChanges <-chan struct{}
	// RenewEvery is how often the node checks whether its membership record is due for renewal. The
	// default is one hour.
	RenewEvery time.Duration
	Log        *slog.Logger
}

// daemon is the state of a running node, including one that is not a member of a mesh yet.
type daemon struct {
	cfg    Config
	files  statedir.Files
	key    identity.NodeKey
	mesh   identity.MeshID
	listen *net.TCPAddr
	proxy  *webproxy.Proxy // nil if there is no proxy
	log    *slog.Logger

	journal *diagnostics.Journal // recent log lines
	started time.Time
	// reported has the problems that the node's components (parts) report on their own, for
	// `warren status`. member.listProblems polls for the rest.
	reported *problem.List

	console Console       // nil without Config.Console
	inMesh  chan struct{} // closed when the machine is in a mesh

	unlocked passphrase.Unlocked // the technician's key, while it is unlocked

	mu     sync.Mutex
	member statedir.Member // the stored membership; its Mesh is "" outside a mesh

	running atomic.Pointer[api.Member] // nil unless the node is running as a member
	ready   atomic.Bool
	leaving atomic.Bool // the machine leaves the mesh once the node has stopped
	stop    context.CancelFunc
}

// Run runs the node of cfg.Dir until ctx ends or a client calls Down. It returns a fault.Error if
// the directory has no mesh, is in use by another node or is damaged, or if a port is taken.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.Up.Check(); err != nil {
		return err
	}
	cfg.Up = cfg.Up.Settled() // puts addresses into canonical form

	// Load the state directory. An unwritable one is tolerated if it holds a membership, so that a
	// technician can still get in to repair the machine.
	prepare := cfg.Dir.Check
	if cfg.Begin != nil {
		prepare = cfg.Dir.Create
	}
	dirErr := prepare()
	if dirErr != nil && !disk.Unwritable(dirErr) {
		return dirErr
	}

	release, err := platform.Lock(cfg.Dir)
	if err != nil {
		return err
	}
	defer release()

	d, err := loadDaemon(cfg)
	if dirErr != nil && (err != nil || d.member.Mesh == "") {
		return dirErr
	}
	if err != nil {
		return err
	}
	if dirErr != nil {
		d.log.Error("state folder takes no changes; this node goes on with what is there", "err", dirErr)
	}

	// Listen for other machines (the node port), local programs (the socket) and browsers.
	listeners, err := d.listenNodePort(ctx)
	if err != nil {
		return err
	}
	defer closeAll(listeners)
	socket, err := platform.Listen(ctx, cfg.Dir)
	if err != nil {
		return err
	}
	local, err := d.openConsole(ctx)
	if err != nil {
		_ = socket.Close()
		return err
	}

	ctx, d.stop = context.WithCancel(ctx)
	defer d.stop()
	server := api.LocalServer(local) // before any part runs, since parts call the local API too
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		// The socket outlives the rest, so that a client gets a response while the node stops.
		return peertls.Serve(ctx, server, socket)
	})
	if d.console != nil {
		g.Go(func() error { return d.console.Run(ctx) })
	}
	if dirErr != nil && cfg.Up.HostFiles {
		// A confined service has its own mounts, which do not become writable with the system's.
		g.Go(func() error { return d.followMount(ctx) })
	}

	// Become a member, if necessary, and then run as one.
	g.Go(func() error {
		defer d.stop()
		if err := d.awaitMesh(ctx); err != nil {
			return err
		}
		if err := d.awaitEnrolment(ctx); err != nil {
			return err
		}
		return d.runMember(ctx, listeners)
	})

	err = g.Wait()
	if d.leaving.Load() {
		return d.files.Leave()
	}
	if ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		return nil
	}
	return err
}

// loadDaemon reads this machine's membership and keys from the state directory.
func loadDaemon(cfg Config) (*daemon, error) {
	journal := diagnostics.NewJournal(cfg.Log.Handler())
	d := &daemon{
		cfg: cfg, files: statedir.At(cfg.Dir), log: slog.New(journal), journal: journal, started: time.Now(),
		inMesh: make(chan struct{}), reported: &problem.List{},
	}

	var err error
	d.listen, err = net.ResolveTCPAddr("tcp", cmp.Or(cfg.Up.Listen, platform.DefaultListen))
	if err != nil {
		return nil, fault.New(fault.Invalid, "--listen: %w", err)
	}
	if d.proxy, err = d.files.Proxy(cfg.Up.Proxy); err != nil {
		d.log.Error("the proxy that was kept cannot be read; set it again with warren install --proxy", "err", err)
	}

	d.member, err = d.files.Member()
	if errors.Is(err, fs.ErrNotExist) {
		if cfg.Begin != nil {
			return d, nil
		}
		return nil, fault.New(fault.NotFound, "this machine is not in a mesh").Try("%s", platform.JoinHint).Because("no-mesh")
	}
	if err != nil {
		return nil, err
	}
	// The OS may not support the role, if the directory came from another machine.
	if err := platform.MayBe(d.member.Role); err != nil {
		return nil, err
	}
	return d, d.loadIdentity()
}

// loadIdentity reads the member's mesh ID and node key, and signals that the machine is in a mesh.
func (d *daemon) loadIdentity() error {
	if exposed := d.cfg.Dir.Tighten(d.files.Files()...); len(exposed) > 0 {
		d.log.Warn("files that other users could read were closed to them; whoever read a key can use it until this machine is revoked", "files", exposed)
	}

	var err error
	if d.mesh, err = d.member.MeshID(); err != nil {
		return fault.New(fault.Invalid, "%s: %w", d.cfg.Dir.Path("member"), err)
	}
	// With an unused invite link, the key comes only once a controller responds.
	if hasUnusedInvite := d.member.KeepsLink(); !hasUnusedInvite {
		if err := d.readKey(); err != nil {
			return err
		}
	}

	close(d.inMesh)
	return nil
}

func (d *daemon) readKey() (err error) {
	d.key, err = d.files.NodeKey()
	if errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.Invalid, "the state folder %s is incomplete: node.key is missing", d.cfg.Dir).Try("restore it from a backup, or warren leave, then join with a new link")
	}
	return err
}

// newLocalAPI returns the API that the local socket serves.
func (d *daemon) newLocalAPI() *api.Local {
	return &api.Local{
		Features: d.cfg.Features, Files: d.files, Membership: d.membership, Joined: &d.running, Ready: d.ready.Load,
		Up: d.cfg.Up, Proxy: d.proxy, Started: d.started, Lines: d.journal.Text, Version: d.cfg.Version,
		Errors: api.NewErrors(d.log.With("part", "api")), Problems: d.reported,
		Stop: func(leave bool) {
			d.leaving.Store(leave)
			d.stop()
		},
	}
}

func (d *daemon) membership() statedir.Member {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.member
}

// awaitEnrolment completes a pending join, and returns once this machine has been approved.
func (d *daemon) awaitEnrolment(ctx context.Context) error {
	if d.membership().Pending == nil {
		return nil
	}

	var logged string
	progress := func(m statedir.Member, err error) {
		d.setMembership(m)
		if err == nil {
			d.reported.Resolve(problem.CannotJoin, problem.Here)
		} else {
			d.reported.Report(cannotJoinProblem(m, err))
		}

		switch text := fmt.Sprint(err); {
		case text == logged: // do not log the same outcome twice
		case err != nil:
			logged = text
			d.log.Warn("could not join yet", "err", err)
		default:
			logged = text
			d.log.Info("waiting for approval", "mesh", m.MeshName, "phrase", m.Pending.Phrase)
		}
	}

	if m := d.membership(); m.KeepsLink() {
		d.reported.Report(cannotJoinProblem(m, fault.New(fault.Unavailable, "no controller has answered so far")))
	} else {
		progress(m, nil)
	}
	if d.cfg.Waiting != nil {
		d.cfg.Waiting()
	}

	member, err := enrol.Finish(ctx, d.files, d.proxy, progress)
	if err != nil {
		return err
	}

	d.reported.Resolve(problem.CannotJoin, problem.Here)
	d.setMembership(member)
	return d.readKey()
}

func (d *daemon) setMembership(m statedir.Member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.member = m
}

// cannotJoinProblem describes why a machine's request to join makes no progress.
func cannotJoinProblem(m statedir.Member, err error) problem.Problem {
	cause := fault.Of(err)
	p := problem.Problem{Code: problem.CannotJoin, Severity: problem.Warning, Target: problem.Here, Hint: cause.Hint}
	switch {
	case cause.Kind != fault.Unavailable:
		p.Severity = problem.Critical
		p.Summary = "this machine cannot join with its link: " + cause.Error()
		p.Hint = "warren leave, then join with a new link"
	case m.KeepsLink(): // the invite link is still unused
		p.Summary = "this machine joins by itself as soon as it can: " + cause.Error()
	default:
		p.Summary = "this machine cannot hear whether it was approved, and keeps trying: " + cause.Error()
	}
	return p
}

func closeAll(list []net.Listener) {
	for _, l := range list {
		_ = l.Close()
	}
}

// listenNodePort binds the node port. It runs before anything else starts, so that a port in use is
// reported at once.
func (d *daemon) listenNodePort(ctx context.Context) ([]net.Listener, error) {
	ports := []int{d.listen.Port}
	if p := d.cfg.Up.ListenTLS; p != 0 {
		ports = append(ports, p)
	}

	hosts := []string{""}
	if d.listen.IP != nil {
		hosts = []string{d.listen.IP.String()}
	}
	if d.cfg.Up.Loopback {
		hosts = []string{"127.0.0.1", "::1"}
	}

	var out []net.Listener
	var lc net.ListenConfig
	for _, p := range ports {
		for _, h := range hosts {
			l, err := lc.Listen(ctx, "tcp", net.JoinHostPort(h, fmt.Sprint(p)))
			if err != nil {
				if h == "::1" && !platform.AddrInUse(err) {
					continue // this machine has no IPv6
				}
				closeAll(out)
				if platform.AddrInUse(err) {
					return nil, fault.New(fault.Conflict, "port %d is in use by another program or another warren node", p).Try("--listen :PORT with another PORT").Because("port")
				}
				return nil, fault.New(fault.Invalid, "cannot listen on port %d: %w", p, err)
			}
			out = append(out, l)
		}
	}
	return out, nil
}
