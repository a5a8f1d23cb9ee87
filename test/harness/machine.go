package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"warren/internal/retry"
)

// Machine is a state folder on which warren runs.
type Machine struct {
	Name string
	// Dir is the state folder. If it is empty, the environment decides.
	Dir string
	// Port is where the node listens, on loopback.
	Port     int
	Binaries Binaries
	// Prepare, if it is set, may change each command before it starts.
	Prepare func(*exec.Cmd)
}

// Command returns a warren command that has not been started.
func (m Machine) Command(ctx context.Context, args ...string) *exec.Cmd {
	if m.Dir != "" {
		args = append([]string{"--state", m.Dir}, args...)
	}

	cmd := exec.CommandContext(ctx, m.Binaries.choose(args), args...)
	cmd.Env = append(os.Environ(), "WARREN_STATE=", "GORACE="+RaceOptions)
	if m.Dir != "" {
		cmd.Env = append(cmd.Env, "XDG_CACHE_HOME="+m.Dir+".cache")
	}
	cmd.SysProcAttr = KilledWithParent()
	if m.Prepare != nil {
		m.Prepare(cmd)
	}
	return cmd
}

// RaceOptions end a process at its first data race, and without the detector's pause at exit.
const RaceOptions = "atexit_sleep_ms=0 halt_on_error=1"

// Run runs a command to its end. It tries again if the rate limit of an older controller has
// refused the command, which would hide the answer that the caller is after.
func (m Machine) Run(ctx context.Context, args ...string) (Result, error) {
	for pause := time.Second; ; pause *= 2 {
		result, err := Run(m.Command(ctx, args...))
		rateLimited := strings.Contains(result.Stdout+result.Stderr, "sends too many requests")
		if err != nil || !rateLimited || pause > 20*time.Second {
			return result, err
		}
		retry.Pause(ctx, pause)
	}
}

// Ask runs a command with --json that has to succeed, and decodes its output unless into is nil.
func (m Machine) Ask(ctx context.Context, into any, args ...string) error {
	result, err := m.Run(ctx, append([]string{"--json"}, args...)...)
	if err != nil {
		return err
	}
	if err := result.decode(args, into); err != nil {
		return fmt.Errorf("on %s: %w", m.Name, err)
	}
	return nil
}

// StartNode starts the node without waiting for it, and collects its log. The caller stops or
// kills the process.
func (m Machine) StartNode(flags ...string) (*Process, error) {
	args := append([]string{"up", "--loopback", "--listen", fmt.Sprint(":", m.Port)}, flags...)
	p := newProcess(m.Command(context.Background(), args...))
	return p, p.start()
}

// CreateMesh makes the machine the first controller of a new mesh. It does not start the node.
func (m Machine) CreateMesh(ctx context.Context, name string) error {
	return m.Ask(ctx, nil, "init", "--name", name, "--node", m.Name)
}

// Invite returns a new link.
func (m Machine) Invite(ctx context.Context, flags ...string) (string, error) {
	var invite struct{ Link string }
	err := m.Ask(ctx, &invite, append([]string{"invite"}, flags...)...)
	return invite.Link, err
}

// Join has admin invite and approve the machine. A technician gets the machine's name. It does not
// start the node.
func (m Machine) Join(ctx context.Context, admin Machine, inviteFlags ...string) error {
	link, err := admin.Invite(ctx, inviteFlags...)
	if err != nil {
		return err
	}
	if slices.Contains(inviteFlags, "technician") {
		return m.JoinByLink(ctx, admin, link, "--person", m.Name)
	}
	return m.JoinByLink(ctx, admin, link)
}

// JoinByLink is Join with a link that the caller has made.
func (m Machine) JoinByLink(ctx context.Context, admin Machine, link string, joinFlags ...string) error {
	var request struct{ ID string }
	args := append([]string{"join", link, "--name", m.Name, "--yes", "--no-wait"}, joinFlags...)
	if err := m.Ask(ctx, &request, args...); err != nil {
		return err
	}
	return admin.Ask(ctx, nil, "approve", request.ID, "--yes")
}
