package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/node/fault"
	"warren/node/platform"
)

// MaxDevices bounds what one machine is asked to carry.
const MaxDevices = 100

// atOnce is how many nodes start at the same time: of many more, none would be
// ready in time.
const atOnce = 4

// TechnicianNode is the name of the machine that the technician works from.
const TechnicianNode = "desk"

// controllers are the first three nodes; the first founds the mesh.
func controllers() []string { return []string{"hq-1", "hq-2", "hq-3"} }

// Config of a demo.
type Config struct {
	// Exe is the warren binary to run.
	Exe string
	// Dir is the folder for everything; it must be new or empty.
	Dir     string
	Devices int
	// Customers divides the devices between two customers.
	Customers bool
	// Tour builds a service provider's mesh in place of the plain one. Devices and Customers
	// do not count then.
	Tour bool
	// Say gets a line of progress for people.
	Say func(format string, args ...any)
	// Ready is called once, when all nodes serve.
	Ready func(Status)
}

// Node is one process of the demo.
type Node struct {
	Name    string `json:"name"`
	Role    string `json:"role"`
	State   string `json:"state"` // its state folder
	Port    int    `json:"port"`
	Running bool   `json:"running"`
	PID     int    `json:"pid"`
}

// Status is a running demo.
type Status struct {
	Dir   string `json:"dir"`
	Nodes []Node `json:"nodes"`
	// Tour is set only in the status that Config.Ready gets of a tour.
	Tour *Tour `json:"tour,omitempty"`
}

// TechnicianState is the state folder of the machine that the technician works from.
func (s Status) TechnicianState() string {
	for _, n := range s.Nodes {
		if n.Role == "technician" {
			return n.State
		}
	}
	return filepath.Join(s.Dir, TechnicianNode) // the plain demo has not got that far yet
}

// DefaultDir is where this user's demo lies unless told otherwise.
func DefaultDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("warren-demo-%d", os.Getuid()))
}

// Demo is a mesh of processes.
type Demo struct {
	cfg Config

	mu    sync.Mutex
	nodes []*process
	group *errgroup.Group
	ctx   context.Context //nolint:containedctx // the lifetime of the children, set by Run alone
}

// Run builds the mesh and keeps it until ctx ends; then nothing of it is left. If it fails, the
// nodes' logs stay in the folder.
func Run(ctx context.Context, cfg Config) (err error) {
	if cfg.Devices < 0 || cfg.Devices > MaxDevices {
		return fault.New(fault.Invalid, "--devices %d is not between 0 and %d", cfg.Devices, MaxDevices).Try("--devices 2")
	}
	if cfg.Tour && !Polls {
		return fault.New(fault.Invalid, "the tour polls devices, which only Linux does").Try("warren demo")
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return fault.New(fault.Invalid, "--dir %s: %w", cfg.Dir, err)
	}
	cfg.Dir = dir
	if err := claim(cfg.Dir); err != nil {
		return err
	}
	defer func() { err = clearAway(cfg.Dir, err) }()
	d := &Demo{cfg: cfg}
	control, err := platform.ListenSocket(ctx, socketPath(cfg.Dir))
	if err != nil {
		return err
	}
	defer control.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.group, d.ctx = errgroup.WithContext(ctx)
	d.group.Go(func() error { return d.serve(d.ctx, control) })
	d.group.Go(func() error {
		began := time.Now()
		var tour *Tour
		var err error
		if cfg.Tour {
			tour, err = d.buildTour(d.ctx)
		} else {
			err = d.build(d.ctx)
		}
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		cfg.Say("%d machines are up after %.1f s.", len(d.nodes), time.Since(began).Seconds())
		if cfg.Ready != nil {
			status := d.status()
			status.Tour = tour
			cfg.Ready(status)
		}
		<-d.ctx.Done()
		return nil
	})
	err = d.group.Wait()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // ended while it was building
		return nil
	}
	return err
}

// clearAway removes the folder. After a failure it keeps the logs, without any keys, and says
// where they are. The next demo in that folder removes them.
func clearAway(dir string, failure error) error {
	entries, _ := os.ReadDir(dir)
	isLog := func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".log" }
	if failure == nil || !slices.ContainsFunc(entries, isLog) {
		_ = platform.RemoveAll(dir)
		return failure
	}
	for _, e := range entries {
		if e.Name() != marker && !isLog(e) {
			_ = platform.RemoveAll(filepath.Join(dir, e.Name()))
		}
	}
	said, _, _ := strings.Cut(fault.Of(failure).Message, "; try: ")
	return fault.New(fault.KindOf(failure), "the demo failed: %s", said).Try("read the nodes' logs in %s", dir)
}

// claim makes the folder, and clears away what a demo left that was killed.
func claim(dir string) error {
	if _, err := os.Lstat(dir); err == nil {
		if err := platform.Private(dir); err != nil {
			return err
		}
	}
	if platform.Dir(dir).Answers() || answering(dir) {
		return fault.New(fault.Conflict, "a demo is already running in %s", dir).Try("warren demo status")
	}
	if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
		if err := os.RemoveAll(dir); err != nil {
			return fault.New(fault.Denied, "cannot remove an earlier demo: %w", err).Try("--dir DIR")
		}
	}
	if list, err := os.ReadDir(dir); err == nil && len(list) > 0 {
		return fault.New(fault.Conflict, "%s is not empty", dir).Try("another --dir")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fault.New(fault.Denied, "%w", err).Try("--dir DIR")
	}
	if err := platform.Private(dir); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, marker), []byte("A warren demo; it may be deleted.\n"), 0o600)
}

const marker = "warren-demo"

func (d *Demo) status() Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := Status{Dir: d.cfg.Dir, Nodes: []Node{}}
	for _, p := range d.nodes {
		s.Nodes = append(s.Nodes, p.node())
	}
	return s
}

// build founds the mesh and lets every node join. Each starts while the next
// one joins. Devices come last, since every change is work for all nodes that run.
func (d *Demo) build(ctx context.Context) error {
	names := controllers()
	// The founder's node and the technician's have a console each.
	ports, err := FreePorts(len(names) + 2 + d.cfg.Devices + 2)
	if err != nil {
		return err
	}
	consoles := ports[len(ports)-2:]
	add := func(name, role string) *process {
		p := &process{demo: d, name: name, role: role, dir: filepath.Join(d.cfg.Dir, name), port: ports[len(d.nodes)]}
		if name == names[0] || name == TechnicianNode {
			p.console = consoles[0]
			consoles = consoles[1:]
		}
		d.mu.Lock()
		d.nodes = append(d.nodes, p)
		d.mu.Unlock()
		return p
	}
	hq := add(names[0], "controller")
	d.cfg.Say("Creating the mesh on %s ...", hq.name)
	if err := hq.verb(ctx, nil, "init", "--name", "demo", "--node", hq.name); err != nil {
		return err
	}
	if err := hq.start(ctx); err != nil {
		return err
	}
	starting, ctx := errgroup.WithContext(ctx)
	starting.SetLimit(atOnce)
	let := func(p *process, link string) error {
		if err := join(ctx, hq, p, link); err != nil {
			return err
		}
		starting.Go(func() error { return p.start(ctx) })
		return nil
	}
	enrol := func() error {
		for _, name := range names[1:] {
			d.cfg.Say("Inviting the controller %s ...", name)
			link, err := invite(ctx, hq, "--role", "controller")
			if err != nil {
				return err
			}
			if err := let(add(name, "controller"), link); err != nil {
				return err
			}
		}
		d.cfg.Say("Inviting the technician, who works from %s ...", TechnicianNode)
		link, err := invite(ctx, hq, "--role", "technician", "--admin")
		if err != nil {
			return err
		}
		return let(add(TechnicianNode, "technician"), link)
	}
	if err := errors.Join(enrol(), starting.Wait()); err != nil {
		return err
	}
	d.cfg.Say("Making %s the gateway of the site %s ...", branchGateway, branchSite)
	if err := d.branch(d.ctx, hq); err != nil {
		return cmp.Or(d.ctx.Err(), err)
	}
	if err := d.addRegister(d.ctx, hq); err != nil {
		return err
	}
	for _, name := range names[1:] {
		d.cfg.Say("Making %s a voter ...", name)
		if err := hq.verb(d.ctx, nil, "controllers", "add", name); err != nil {
			return err
		}
	}
	devices := make([]*process, d.cfg.Devices)
	for i := range devices {
		devices[i] = add(fmt.Sprintf("kiosk-%d", i+1), "device")
	}
	if err := d.addDevices(d.ctx, hq, devices); err != nil || !d.cfg.Customers {
		return err
	}
	return d.addCustomers(d.ctx, hq, add(JuniorNode, "technician"))
}

// invite is a link that by's technician makes.
func invite(ctx context.Context, by *process, flags ...string) (string, error) {
	var made struct {
		Link string `json:"link"`
	}
	err := by.verb(ctx, &made, append([]string{"invite"}, flags...)...)
	return made.Link, err
}

// join lets p in by a link, approved by by's technician.
func join(ctx context.Context, by, p *process, link string) error {
	var claim struct {
		ID string `json:"id"`
	}
	args := []string{"join", link, "--name", p.name, "--yes", "--no-wait"}
	if p.role == "technician" {
		args = append(args, "--person", cmp.Or(p.person, p.name))
	}
	if err := p.verb(ctx, &claim, args...); err != nil {
		return err
	}
	return by.verb(ctx, nil, "approve", claim.ID, "--yes")
}

func decode(data []byte, into any) error {
	if into == nil {
		return nil
	}
	return json.Unmarshal(data, into)
}
