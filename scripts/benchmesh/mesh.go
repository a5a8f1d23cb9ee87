package benchmesh

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// StopTime is what programs get to end by themselves.
	StopTime = 20 * time.Second
	// startEach is what a device of a demo gets to join and start, at most.
	startEach = 5 * time.Second
)

// Mesh is a running demo.
type Mesh struct {
	Dir           string
	warren, state string
	demo          *exec.Cmd
	ended         chan struct{} // closed when the demo has
}

// Start runs a demo with so many devices, and returns when all are up and the
// technician reaches the first and the last.
func Start(ctx context.Context, warren, dir string, devices int) (*Mesh, error) {
	exe, err := filepath.Abs(warren)
	if err != nil {
		return nil, err
	}
	m := &Mesh{warren: exe, Dir: filepath.Join(dir, fmt.Sprintf("demo-%d", devices))}
	m.demo = exec.Command(exe, "demo", "--dir", m.Dir, "--devices", fmt.Sprint(devices)) //nolint:gosec,noctx // the program under test; Stop ends it
	m.demo.Stderr = &bytes.Buffer{}
	if err := m.demo.Start(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.ended = make(chan struct{})
	go func() {
		defer cancel() // nobody waits for a demo that has ended
		defer close(m.ended)
		_ = m.demo.Wait()
	}()
	last := fmt.Sprintf("kiosk-%d", devices)
	err = Within(ctx, time.Minute+time.Duration(devices)*startEach, func() error {
		// Starting is work enough: nobody asks before the last one's turn.
		if _, err := os.Stat(filepath.Join(m.Dir, last+".log")); err != nil {
			return err
		}
		var env map[string]string
		if err := m.Ask(ctx, &env, "demo", "--dir", m.Dir, "env"); err != nil {
			return err
		}
		m.state = env["WARREN_STATE"]
		return errors.Join(m.Ask(ctx, nil, "ping", "kiosk-1"), m.Ask(ctx, nil, "ping", last))
	})
	if err != nil {
		m.Stop()
		return nil, fmt.Errorf("the demo did not come up: %w\n%s", err, m.demo.Stderr)
	}
	return m, nil
}

// Stop ends the demo.
func (m *Mesh) Stop() {
	_ = m.demo.Process.Signal(os.Interrupt)
	kill := time.AfterFunc(StopTime, func() { _ = m.demo.Process.Kill() })
	defer kill.Stop()
	<-m.ended
}

// State is the state directory of the demo's technician.
func (m *Mesh) State() string { return m.state }

// Command is warren as the demo's technician.
func (m *Mesh) Command(ctx context.Context, args ...string) *exec.Cmd {
	return at(ctx, m.warren, m.state, args...)
}

func at(ctx context.Context, exe, state string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, exe, args...)
	cmd.Env = append(os.Environ(), "WARREN_STATE="+state)
	return cmd
}

// Ask runs a verb with --json and decodes what it prints.
func (m *Mesh) Ask(ctx context.Context, into any, args ...string) error {
	return Do(m.Command(ctx, append([]string{"--json"}, args...)...), into)
}

// Do runs a command to its end and decodes what it prints.
func Do(cmd *exec.Cmd, into any) error {
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, errs.String())
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(out, into)
}

// Join takes in a machine that runs the program exe, approved as soon as it asks, and
// tells how long it took from the link to the first pong. The caller ends its node.
func (m *Mesh) Join(ctx context.Context, exe, name string, inviteFlags ...string) (node *exec.Cmd, took time.Duration, err error) {
	var invite struct{ Link string }
	if err := m.Ask(ctx, &invite, append([]string{"invite"}, inviteFlags...)...); err != nil {
		return nil, 0, err
	}
	port, err := FreePorts(4)
	if err != nil {
		return nil, 0, err
	}
	state := m.Dir + "-" + name

	began := time.Now()
	join := at(ctx, exe, state, "join", invite.Link, "--name", name, "--yes")
	var said bytes.Buffer
	join.Stderr = &said
	if err := join.Start(); err != nil {
		return nil, 0, err
	}
	err = Within(ctx, 20*time.Second, func() error { return m.Ask(ctx, nil, "approve", name, "--yes") })
	if err := errors.Join(err, join.Wait()); err != nil {
		return nil, 0, fmt.Errorf("%w\n%s", err, said.String())
	}
	node = at(ctx, exe, state, "up", "--loopback", "--listen", fmt.Sprintf("127.0.0.1:%d", port))
	if err := node.Start(); err != nil {
		return nil, 0, err
	}
	if err := Within(ctx, 20*time.Second, func() error { return m.Ask(ctx, nil, "ping", name) }); err != nil {
		End(node)
		return nil, 0, err
	}
	return node, time.Since(began), nil
}

// JoinMany takes in machines by one link that needs no approval, and starts their nodes. A machine's
// state directory is Dir, a dash and its name. The caller ends the nodes, also after an error.
func (m *Mesh) JoinMany(ctx context.Context, names []string, inviteFlags ...string) (nodes []*exec.Cmd, _ error) {
	var invite struct{ Link string }
	if err := m.Ask(ctx, &invite, append([]string{"invite", "--uses", fmt.Sprint(len(names)), "--no-approval"}, inviteFlags...)...); err != nil {
		return nil, err
	}
	for _, name := range names {
		state := m.Dir + "-" + name
		if err := Do(at(ctx, m.warren, state, "join", invite.Link, "--name", name, "--yes"), nil); err != nil {
			return nodes, err
		}
		port, err := FreePorts(4)
		if err != nil {
			return nodes, err
		}
		node := at(ctx, m.warren, state, "up", "--loopback", "--listen", fmt.Sprintf("127.0.0.1:%d", port))
		if err := node.Start(); err != nil {
			return nodes, err
		}
		nodes = append(nodes, node)
		if err := Within(ctx, time.Minute, func() error { return m.Ask(ctx, nil, "ping", name) }); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}

// End interrupts a program and waits for it.
func End(cmd *exec.Cmd) {
	_ = cmd.Process.Signal(os.Interrupt) // it may have ended
	_ = cmd.Wait()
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
