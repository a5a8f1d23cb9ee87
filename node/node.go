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
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
)

// Config of a node.
type Config struct {
	Dir platform.Dir
	// Features are the capabilities that it runs beside the kernel.
	Features host.Features
	// Console makes the console. If it is nil, the node serves none, and Begin must be nil too.
	Console NewConsole
	// Up are the options of the verb up, file and flags together.
	Up platform.Config
	// Ready is called once, when the socket serves and the overlay is up.
	Ready func()
	// Begin is for a machine in no mesh: where it is given, the node serves a
	// page that founds one, tells Begin its address, and goes on as the founded
	// node. Else such a machine is an error.
	Begin func(url string)
	// Name is this machine's name in a mesh that it founds where no other is
	// given; Version is this program's.
	Name, Version string
	// Waiting is called where this machine waits for its approval first; may be
	// nil, as Ready may.
	Waiting func()
	// Helper is how this program is started so that it calls Features.RunHelper first: its
	// path, its name and more arguments. Where none is given, keys that a
	// technician holds on a display stay down when this process is killed, until
	// somebody else calls RunHelper or controls that display.
	Helper []string
	// SessionChanges gets a value when somebody logs in, logs out or switches users,
	// where the service manager tells that; may be nil.
	SessionChanges <-chan struct{}
	// RenewEvery is how often the node looks whether its record is due; 0 is
	// every hour.
	RenewEvery time.Duration
	Log        *slog.Logger
}

// daemon is a node while it runs.
type daemon struct {
	cfg    Config
	files  statedir.Files
	key    identity.NodeKey
	mesh   identity.MeshID
	listen *net.TCPAddr
	proxy  *webproxy.Proxy // nil is none
	log    *slog.Logger

	journal *diagnostics.Journal
	started time.Time
	// wrong is what parts have reported; see problems for those that are asked.
	wrong *problem.List

	console Console       // nil without Config.Console
	founded chan struct{} // closed when the machine is in a mesh

	mu     sync.Mutex
	member statedir.Member

	running atomic.Pointer[api.Member]
	ready   atomic.Bool
	leaving atomic.Bool
	stop    context.CancelFunc
}

// Run runs the node of cfg.Dir until ctx ends or somebody calls Down. Errors
// are faults: no mesh in the folder, another node in it, a port taken, damage.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.Up.Check(); err != nil {
		return err
	}
	cfg.Up = cfg.Up.Settled()
	prepare := cfg.Dir.Check
	if cfg.Begin != nil {
		prepare = cfg.Dir.Create
	}
	frozen := prepare()
	if frozen != nil && !disk.Unwritable(frozen) {
		return frozen
	}
	release, err := platform.Lock(cfg.Dir)
	if err != nil {
		return err
	}
	defer release()
	d, err := load(cfg)
	if frozen != nil && (err != nil || d.member.Mesh == "") {
		return frozen
	}
	if err != nil {
		return err
	}
	if frozen != nil {
		d.log.Error("state folder takes no changes; this node goes on with what is there", "err", frozen)
	}
	listeners, err := d.bind(ctx)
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
		// The socket outlives the rest: who asks while the node stops is told.
		return peertls.Serve(ctx, server, socket)
	})
	if d.console != nil {
		g.Go(func() error { return d.console.Run(ctx) })
	}
	if frozen != nil && cfg.Up.HostFiles {
		g.Go(func() error { return d.followMount(ctx) })
	}
	g.Go(func() error {
		defer d.stop()
		if err := d.begin(ctx); err != nil {
			return err
		}
		if err := d.enrolled(ctx); err != nil {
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

// load reads what the folder says this machine is.
func load(cfg Config) (*daemon, error) {
	journal := diagnostics.NewJournal(cfg.Log.Handler())
	d := &daemon{
		cfg: cfg, files: statedir.At(cfg.Dir), log: slog.New(journal), journal: journal, started: time.Now(),
		founded: make(chan struct{}), wrong: &problem.List{},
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
	if err := platform.MayBe(d.member.Role); err != nil { // the folder came from another machine
		return nil, err
	}
	return d, d.become()
}

// become reads the keys of the member that this machine is.
func (d *daemon) become() error {
	if open := d.cfg.Dir.Tighten(d.files.Files()...); len(open) > 0 {
		d.log.Warn("files that other users could read were closed to them; whoever read a key can use it until this machine is revoked", "files", open)
	}
	var err error
	if d.mesh, err = d.member.MeshID(); err != nil {
		return fault.New(fault.Invalid, "%s: %w", d.cfg.Dir.Path("member"), err)
	}
	if !d.member.KeepsLink() { // such a machine gets its key when a controller answers
		if err := d.readKey(); err != nil {
			return err
		}
	}
	close(d.founded)
	return nil
}

func (d *daemon) readKey() (err error) {
	d.key, err = d.files.NodeKey()
	if errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.Invalid, "the state folder %s is incomplete: node.key is missing", d.cfg.Dir).Try("restore it from a backup, or warren leave, then join with a new link")
	}
	return err
}

// local is what the local socket works with.
func (d *daemon) local() *api.Local {
	return &api.Local{
		Features: d.cfg.Features, Files: d.files, Membership: d.membership, Joined: &d.running, Ready: d.ready.Load,
		Up: d.cfg.Up, Proxy: d.proxy, Started: d.started, Lines: d.journal.Text, Version: d.cfg.Version,
		Errors: api.NewErrors(d.log.With("part", "api")), Problems: d.wrong,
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

// enrolled waits until this machine is a member.
func (d *daemon) enrolled(ctx context.Context) error {
	if d.membership().Pending == nil {
		return nil
	}
	var logged string
	progress := func(m statedir.Member, err error) {
		d.setMembership(m)
		if err == nil {
			d.wrong.Resolve(problem.CannotJoin, problem.Here)
		} else {
			d.wrong.Report(cannotJoin(m, err))
		}
		switch text := fmt.Sprint(err); {
		case text == logged:
		case err != nil:
			logged = text
			d.log.Warn("could not join yet", "err", err)
		default:
			logged = text
			d.log.Info("waiting for approval", "mesh", m.MeshName, "phrase", m.Pending.Phrase)
		}
	}
	if m := d.membership(); m.KeepsLink() {
		d.wrong.Report(cannotJoin(m, fault.New(fault.Unavailable, "no controller has answered so far")))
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
	d.wrong.Resolve(problem.CannotJoin, problem.Here)
	d.setMembership(member)
	return d.readKey()
}

func (d *daemon) setMembership(m statedir.Member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.member = m
}

// cannotJoin is the problem of a machine whose link or claim gets no further.
func cannotJoin(m statedir.Member, err error) problem.Problem {
	why := fault.Of(err)
	p := problem.Problem{Code: problem.CannotJoin, Severity: problem.Warning, Target: problem.Here, Hint: why.Hint}
	switch {
	case why.Kind != fault.Unavailable:
		p.Severity, p.Summary = problem.Critical, "this machine cannot join with its link: "+why.Error()
		p.Hint = "warren leave, then join with a new link"
	case m.KeepsLink():
		p.Summary = "this machine joins by itself as soon as it can: " + why.Error()
	default:
		p.Summary = "this machine cannot hear whether it was approved, and keeps trying: " + why.Error()
	}
	return p
}

func closeAll(list []net.Listener) {
	for _, l := range list {
		_ = l.Close()
	}
}

// bind takes the node port before anything else starts: a taken port is told
// at once.
func (d *daemon) bind(ctx context.Context) ([]net.Listener, error) {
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
					continue // no IPv6 here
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
