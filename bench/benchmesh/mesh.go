package benchmesh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"warren/test/harness"
)

const (
	// StopTime is what programs get to end by themselves.
	StopTime = 20 * time.Second
	// startEach is what a device of a demo gets to join and start, at most.
	startEach = 5 * time.Second
)

// Mesh is a running demo, and the machines that have joined it.
type Mesh struct {
	Dir        string
	technician harness.Machine
	// processes has the demo first, and then the nodes that have joined.
	processes []*harness.Process
}

// Start runs a demo with so many devices, and returns when all are up and the
// technician reaches the first and the last.
func Start(ctx context.Context, warren, dir string, devices int) (*Mesh, error) {
	exe, err := filepath.Abs(warren)
	if err != nil {
		return nil, err
	}
	m := &Mesh{
		Dir:        filepath.Join(dir, fmt.Sprintf("demo-%d", devices)),
		technician: harness.Machine{Name: "the demo", Binaries: harness.Binaries{Node: exe}},
	}

	demo, err := harness.Start(m.Command(context.WithoutCancel(ctx), "--json", "demo", "--dir", m.Dir, "--devices", fmt.Sprint(devices)))
	if err != nil {
		return nil, err
	}
	m.processes = append(m.processes, demo)

	if err := m.waitForDemo(ctx, demo, devices); err != nil {
		return nil, errors.Join(fmt.Errorf("the demo did not come up: %w", err), m.Stop())
	}
	return m, nil
}

func (m *Mesh) waitForDemo(ctx context.Context, demo *harness.Process, devices int) error {
	limit := time.Minute + time.Duration(devices)*startEach
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := demo.WaitForOutput(ctx, "its nodes", func(output string) bool { return strings.Contains(output, `"nodes"`) }); err != nil {
		return err
	}

	var env map[string]string
	if err := m.Ask(ctx, &env, "demo", "--dir", m.Dir, "env"); err != nil {
		return err
	}
	m.technician.Dir = env["WARREN_STATE"]

	return Within(ctx, limit, func() error {
		return errors.Join(m.Ask(ctx, nil, "ping", "kiosk-1"), m.Ask(ctx, nil, "ping", fmt.Sprint("kiosk-", devices)))
	})
}

// Stop ends all nodes, and fails if one of them has crashed.
func (m *Mesh) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), StopTime)
	defer cancel()
	var stopping sync.WaitGroup
	for _, p := range m.processes {
		stopping.Go(func() {
			_ = p.Stop(ctx) // the benchmark may have ended it
			p.Kill()
		})
	}
	stopping.Wait()

	var crashes []error
	for _, p := range m.processes {
		crashes = append(crashes, p.CheckForCrash())
	}
	logs, _ := filepath.Glob(filepath.Join(m.Dir, "*.log")) // the pattern is valid
	for _, path := range logs {
		log, err := os.ReadFile(path)
		crashes = append(crashes, err, harness.CheckLog(path, string(log)))
	}
	return errors.Join(crashes...)
}

// State is the state directory of the demo's technician.
func (m *Mesh) State() string { return m.technician.Dir }

// Command returns a warren command of the demo's technician.
func (m *Mesh) Command(ctx context.Context, args ...string) *exec.Cmd {
	return m.technician.Command(ctx, args...)
}

// Ask runs a command with --json and decodes what it prints.
func (m *Mesh) Ask(ctx context.Context, into any, args ...string) error {
	return m.technician.Ask(ctx, into, args...)
}

// Join adds a machine that runs the binary exe, and approves it as soon as it asks. It returns
// the time from the link to the first pong.
func (m *Mesh) Join(ctx context.Context, exe, name string, inviteFlags ...string) (*harness.Process, time.Duration, error) {
	link, err := m.technician.Invite(ctx, inviteFlags...)
	if err != nil {
		return nil, 0, err
	}
	machine := m.newMachine(exe, name)

	// The command waits for the approval, as it does for a person.
	began := time.Now()
	join, err := harness.Start(machine.Command(ctx, "join", link, "--name", name, "--yes"))
	if err != nil {
		return nil, 0, err
	}
	defer join.Kill()
	if err := Within(ctx, 20*time.Second, func() error { return m.Ask(ctx, nil, "approve", name, "--yes") }); err != nil {
		return nil, 0, fmt.Errorf("%w\n%s", err, join.Output())
	}
	if err := join.WaitForExit(ctx, 0); err != nil {
		return nil, 0, err
	}

	node, err := m.startNode(ctx, machine)
	return node, time.Since(began), err
}

// JoinMany adds machines by one link that needs no approval, and starts their nodes. A machine's
// state directory is Dir, a dash and its name.
func (m *Mesh) JoinMany(ctx context.Context, names []string, inviteFlags ...string) error {
	link, err := m.technician.Invite(ctx, append([]string{"--uses", fmt.Sprint(len(names)), "--no-approval"}, inviteFlags...)...)
	if err != nil {
		return err
	}

	for _, name := range names {
		machine := m.newMachine(m.technician.Binaries.Node, name)
		if err := machine.Ask(ctx, nil, "join", link, "--name", name, "--yes"); err != nil {
			return err
		}
		if _, err := m.startNode(ctx, machine); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mesh) newMachine(exe, name string) harness.Machine {
	return harness.Machine{Name: name, Dir: m.Dir + "-" + name, Binaries: harness.Binaries{Node: exe}}
}

// startNode returns when the technician reaches the machine.
func (m *Mesh) startNode(ctx context.Context, machine harness.Machine) (node *harness.Process, err error) {
	if machine.Port, err = FreePorts(4); err != nil {
		return nil, err
	}
	if node, err = machine.StartNode(); err != nil {
		return nil, err
	}
	m.processes = append(m.processes, node)

	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := node.WaitUntilReady(starting); err != nil {
		return nil, err
	}
	return node, Within(ctx, time.Minute, func() error { return m.Ask(ctx, nil, "ping", machine.Name) })
}

// Nodes are the processes of the demo's nodes with a role, by name.
func (m *Mesh) Nodes(ctx context.Context, role string) (map[string]int, error) {
	var status struct {
		Nodes []struct {
			Name, Role string
			PID        int
		}
	}
	if err := m.Ask(ctx, &status, "demo", "--dir", m.Dir, "status"); err != nil {
		return nil, err
	}
	out := map[string]int{}
	for _, n := range status.Nodes {
		if n.Role != role {
			continue
		}
		if n.PID == 0 {
			return nil, fmt.Errorf("%s has ended", n.Name)
		}
		out[n.Name] = n.PID
	}
	return out, nil
}

// Within tries until do works or the time is over; then it gives the last
// error.
func Within(ctx context.Context, limit time.Duration, do func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := do()
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// FreePorts finds the first of n ports in a row that nobody listens on.
func FreePorts(n int) (int, error) {
	for first := 43000; first < 60000; first += n {
		if free(first, n) {
			return first, nil
		}
	}
	return 0, errors.New("no free ports")
}

func free(first, n int) bool {
	for port := first; port < first+n; port++ {
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		l, err := net.Listen("tcp", addr) //nolint:noctx // closed on the next line
		if err != nil {
			return false
		}
		_ = l.Close()
		p, err := net.ListenPacket("udp", addr) //nolint:noctx // closed on the next line
		if err != nil {
			return false
		}
		_ = p.Close()
	}
	return true
}
