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

	"warren/bench/benchmesh"
	"warren/demo"
	"warren/internal/retry"
	"warren/test/harness"
)

// timeout bounds each step of building a mesh.
const timeout = 5 * time.Minute

// mesh is real nodes and simulated devices.
type mesh struct {
	options
	controllers, devices []*node
	laptop               *node
	// nebula has the lighthouse first.
	nebula []*node
	crowds []*crowd
	// simulated is the number of simulated devices. The first veterans of them were in the log from the start.
	simulated, veterans int
}

// node is a process with a folder, and a log beside that.
type node struct {
	name, id, dir, binary string
	// flags are added to warren up.
	flags []string
	port  int
	// group is the one whose traffic is counted, or 0.
	group   uint32
	process *harness.Process
	// crashes holds the crash reports of the processes that have been killed.
	crashes error
}

// newMesh starts the real nodes. So many simulated devices have been in its log for a year. The caller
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
		err = hub.machine().CreateMesh(ctx, "scale")
	}
	if err != nil {
		return m, err
	}
	if err := hub.start(ctx); err != nil {
		return m, err
	}
	// A controller with a long log answers some time before it leads.
	if err := until(ctx, timeout, func() error { return hub.ask(ctx, nil, "invite") }); err != nil {
		return m, err
	}
	for i := 2; i <= o.controllers; i++ {
		n := add(fmt.Sprint("hub-", i))
		m.controllers = append(m.controllers, n)
		if err := m.approve(ctx, n, "--role", "controller"); err != nil {
			return m, err
		}
		if err := until(ctx, timeout, func() error { return hub.ask(ctx, nil, "controllers", "add", n.name) }); err != nil {
			return m, err
		}
	}
	m.laptop = add("laptop")
	m.laptop.flags = []string{"--console", fmt.Sprint("localhost:", ports[0])}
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
	return m, m.awaitOnline(ctx, timeout)
}

func (m *mesh) node(name string, port int) *node {
	return &node{name: name, dir: filepath.Join(m.dir, name), binary: m.warren, port: port}
}

func (m *mesh) invite(ctx context.Context, flags ...string) (string, error) {
	return m.controllers[0].machine().Invite(ctx, flags...)
}

// approve lets in a node that needs approval, and starts it.
func (m *mesh) approve(ctx context.Context, n *node, flags ...string) error {
	if err := n.machine().Join(ctx, m.controllers[0].machine(), flags...); err != nil {
		return err
	}
	return n.start(ctx)
}

// admitDevices puts the real devices into a site of their own, so that their pool has no simulated devices.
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

// size is the number of devices, real and simulated.
func (m *mesh) size() int { return len(m.devices) + m.simulated }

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

// close ends all processes, after Ctrl-C if the mesh is to be kept. It fails if a node has crashed.
func (m *mesh) close(ctx context.Context) (crashes error) {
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

	for _, n := range all {
		crashes = errors.Join(crashes, n.crashes)
	}
	return crashes
}

func (n *node) machine() harness.Machine {
	return harness.Machine{Name: n.name, Dir: n.dir, Port: n.port, Binaries: harness.Binaries{Node: n.binary}}
}

// ask runs a command on the node's folder and decodes what it prints.
func (n *node) ask(ctx context.Context, into any, args ...string) error {
	return n.machine().Ask(ctx, into, append([]string{"--yes"}, args...)...)
}

func (n *node) command(ctx context.Context, args ...string) *exec.Cmd {
	return n.machine().Command(ctx, args...)
}

// prepareProcess gives a node a log file, a process group, and the group whose traffic is counted.
func (n *node) prepareProcess(cmd *exec.Cmd) {
	cmd.Stderr = logFile(n.dir + ".log")
	cmd.SysProcAttr = harness.KilledWithParent()
	cmd.SysProcAttr.Setpgid = true
	if n.group != 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Gid: n.group, NoSetGroups: true}
	}

	// What tunes this program's own runtime is not to tune what it measures.
	cmd.Env = append(cmd.Environ(), "GOGC=", "GOMEMLIMIT=")
}

// logFile is the path of a file to which each write is appended.
type logFile string

func (path logFile) Write(data []byte) (int, error) {
	file, err := os.OpenFile(string(path), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Write(data)
}

// start returns when the node is ready.
func (n *node) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	machine := n.machine()
	machine.Prepare = n.prepareProcess
	process, err := machine.StartNode(n.flags...)
	if err != nil {
		return err
	}
	n.process = process
	if err := process.WaitUntilReady(ctx); err != nil {
		return err
	}

	var status struct{ Node struct{ ID string } }
	err = until(ctx, timeout, func() error { return n.ask(ctx, &status, "status") })
	n.id = status.Node.ID
	return err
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
	if n.process == nil {
		return 0
	}
	return n.process.PID()
}

// signal reaches the node and the programs that it runs.
func (n *node) signal(s syscall.Signal) {
	if n.process != nil {
		_ = syscall.Kill(-n.pid(), s) // it may have ended
	}
}

func (n *node) kill() {
	n.signal(syscall.SIGKILL)
	if n.process != nil {
		n.process.Kill()
		n.crashes = errors.Join(n.crashes, n.process.CheckForCrash())
		n.process = nil
	}
}
