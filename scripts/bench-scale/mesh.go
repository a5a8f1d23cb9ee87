//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/demo"
	"warren/internal/retry"
	"warren/scripts/benchmesh"
)

// patience bounds each step of building a mesh.
const patience = 5 * time.Minute

// mesh is real nodes and light members.
type mesh struct {
	options
	controllers, devices []*node
	laptop               *node
	// nebula has the lighthouse first.
	nebula []*node
	crowds []*crowd
	// light is the number of light members. The first veterans of them were in the log from the start.
	light, veterans int
}

// node is a process with a folder, and a log beside that.
type node struct {
	name, id, dir, program string
	args                   []string
	port                   int
	// group is the one whose traffic is counted, or 0.
	group uint32
	cmd   *exec.Cmd
}

// newMesh starts the real nodes. So many light members have been in its log for a year. The caller
// closes the mesh, also after an error.
func newMesh(ctx context.Context, o options, name string, devices, veterans int) (*mesh, error) {
	o.dir = filepath.Join(o.dir, name)
	m := &mesh{options: o}
	say("starting %d controllers, a laptop and %d real devices in %s", o.controllers, devices, o.dir)
	ports, err := demo.FreePorts(o.controllers + devices + 2)
	if err := errors.Join(err, os.MkdirAll(o.dir, 0o700)); err != nil {
		return m, err
	}
	add := func(name string) *node {
		n := m.node(name, ports[0])
		ports = ports[1:]
		return n
	}
	hub := add("hub")
	m.controllers = []*node{hub}
	if veterans > 0 {
		err = m.foundAYearAgo(hub, veterans)
	} else {
		err = hub.ask(ctx, nil, "init", "--name", "scale", "--node", hub.name)
	}
	if err != nil {
		return m, err
	}
	if err := hub.start(ctx); err != nil {
		return m, err
	}
	// A controller with a long log answers some time before it leads.
	if err := until(ctx, patience, func() error { return hub.ask(ctx, nil, "invite") }); err != nil {
		return m, err
	}
	for i := 2; i <= o.controllers; i++ {
		n := add(fmt.Sprint("hub-", i))
		m.controllers = append(m.controllers, n)
		if err := m.approve(ctx, n, "--role", "controller"); err != nil {
			return m, err
		}
		if err := until(ctx, patience, func() error { return hub.ask(ctx, nil, "controllers", "add", n.name) }); err != nil {
			return m, err
		}
	}
	m.laptop = add("laptop")
	m.laptop.args = append(m.laptop.args, "--console", fmt.Sprint("localhost:", ports[0]))
	ports = ports[1:]
	if err := m.approve(ctx, m.laptop, "--role", "technician", "--admin"); err != nil {
		return m, err
	}
	for i := range devices {
		n := add(fmt.Sprint("real-", i+1))
		if o.isolated {
			n.group = deviceGroup
		}
		m.devices = append(m.devices, n)
	}
	if err := m.admitDevices(ctx); err != nil {
		return m, err
	}
	return m, m.awaitOnline(ctx, patience)
}

func (m *mesh) node(name string, port int) *node {
	dir := filepath.Join(m.dir, name)
	return &node{name: name, dir: dir, program: m.warren, port: port, args: []string{"--state", dir, "up", "--loopback", "--listen", fmt.Sprint(":", port)}}
}

func (m *mesh) invite(ctx context.Context, flags ...string) (string, error) {
	var made struct{ Link string }
	err := m.controllers[0].ask(ctx, &made, append([]string{"invite"}, flags...)...)
	return made.Link, err
}

// approve lets in a node that needs approval, and starts it.
func (m *mesh) approve(ctx context.Context, n *node, flags ...string) error {
	link, err := m.invite(ctx, flags...)
	if err != nil {
		return err
	}
	join := []string{"join", link, "--name", n.name, "--no-wait"}
	if slices.Contains(flags, "technician") {
		join = append(join, "--person", n.name)
	}
	if err := n.ask(ctx, nil, join...); err != nil {
		return err
	}
	if err := m.controllers[0].ask(ctx, nil, "approve", n.name); err != nil {
		return err
	}
	return n.start(ctx)
}

// admitDevices puts the real devices into a site of their own, so that their pool has no light members.
func (m *mesh) admitDevices(ctx context.Context) error {
	link, err := m.invite(ctx, "--no-approval", "--site", "real", "--uses", strconv.Itoa(len(m.devices)))
	if err != nil {
		return err
	}
	for _, n := range m.devices {
		if err := n.ask(ctx, nil, "join", link, "--name", n.name); err != nil {
			return err
		}
	}
	return start(ctx, m.devices...)
}

// size is the number of devices, real and light.
func (m *mesh) size() int { return len(m.devices) + m.light }

// awaitOnline waits until the laptop has every other machine as online.
func (m *mesh) awaitOnline(ctx context.Context, limit time.Duration) error {
	return until(ctx, limit, func() error {
		var status struct {
			Online int `json:"peers_online"`
		}
		if err := m.laptop.ask(ctx, &status, "status"); err != nil {
			return err
		}
		return expect("machines are online at the laptop", status.Online, m.size()+len(m.controllers))
	})
}

func expect(what string, got, want int) error {
	if got != want {
		return fmt.Errorf("%d of %d %s", got, want, what)
	}
	return nil
}

// until tries do until it works. It pauses ten times as long as do takes, within bounds, so
// that asking is little of the load.
func until(ctx context.Context, limit time.Duration, do func() error) error {
	said := time.Now()
	return benchmesh.Within(ctx, limit, func() error {
		began := time.Now()
		err := do()
		if err != nil && time.Since(said) > 15*time.Second {
			said = time.Now()
			say("waiting: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
		}
		if err != nil {
			retry.Pause(ctx, min(max(10*time.Since(began), 50*time.Millisecond), time.Second))
		}
		return err
	})
}

// close ends all processes, after Ctrl-C if the mesh is to be kept.
func (m *mesh) close(ctx context.Context) {
	all := slices.Concat(m.controllers, m.devices, m.nebula)
	if m.laptop != nil {
		all = append(all, m.laptop)
	}
	if m.keep && ctx.Err() == nil {
		for _, n := range all {
			say("%s is process %d, with --state %s", n.name, n.pid(), n.dir)
		}
		say("the mesh stays up until Ctrl-C, or kill %d", os.Getpid())
		<-ctx.Done()
	}
	var wait sync.WaitGroup
	for _, n := range all {
		wait.Go(n.kill)
	}
	for _, c := range m.crowds {
		wait.Go(c.end)
	}
	wait.Wait()
}

// ask runs a verb on the node's folder and decodes what it prints.
func (n *node) ask(ctx context.Context, into any, args ...string) error {
	return benchmesh.Do(n.command(ctx, append([]string{"--json", "--yes"}, args...)...), into)
}

func (n *node) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, n.program, append([]string{"--state", n.dir}, args...)...) //nolint:gosec // the program under test
}

// launch starts the process.
func (n *node) launch() error {
	log, err := os.OpenFile(n.dir+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(n.program, n.args...) //nolint:gosec,noctx // the program under test; kill ends it
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if n.group != 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Gid: n.group, NoSetGroups: true}
	}
	// What tunes this program's own runtime is not to tune what it measures.
	cmd.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=")
	if err := cmd.Start(); err != nil {
		return err
	}
	n.cmd = cmd
	return nil
}

// start returns when the node is ready.
func (n *node) start(ctx context.Context) error {
	if err := n.launch(); err != nil {
		return err
	}
	return until(ctx, patience, func() error {
		var status struct {
			Ready bool
			Node  struct{ ID string }
		}
		if err := n.ask(ctx, &status, "status"); err != nil {
			return err
		}
		n.id = status.Node.ID
		if !status.Ready {
			return fmt.Errorf("%s is not ready", n.name)
		}
		return nil
	})
}

func start(ctx context.Context, nodes ...*node) error {
	var g errgroup.Group
	g.SetLimit(4)
	for _, n := range nodes {
		g.Go(func() error { return n.start(ctx) })
	}
	return g.Wait()
}

func (n *node) pid() int {
	if n.cmd == nil {
		return 0
	}
	return n.cmd.Process.Pid
}

// signal reaches the node and the programs that it runs.
func (n *node) signal(s syscall.Signal) {
	if n.cmd != nil {
		_ = syscall.Kill(-n.pid(), s) // it may have ended
	}
}

func (n *node) kill() {
	n.signal(syscall.SIGKILL)
	if n.cmd != nil {
		_ = n.cmd.Wait()
		n.cmd = nil
	}
}
