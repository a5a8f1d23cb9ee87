//go:build unix

package action

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const shutdownLog = "systemctl list-jobs"

func (m machine) bootID() string { return strings.TrimSpace(m.text("/proc/sys/kernel/random/boot_id")) }

func (m machine) rebootOrder(ctx context.Context, force bool) (order, error) {
	return m.powerOrder(ctx, "reboot", force, func(ctx context.Context, command []string) error {
		_, err := m.run(ctx, "", command[0], command[1:]...)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
			return nil // it has gone down with the machine
		}
		return err
	})
}

// powerOffOrder leaves time for last words.
func (m machine) powerOffOrder(ctx context.Context, force bool) (order, error) {
	return m.powerOrder(ctx, "poweroff", force, m.later)
}

// powerOrder looks for inhibitors before anybody is warned, and again when the time has
// come. After that none counts, so that a shutdown which has been reported takes place.
func (m machine) powerOrder(ctx context.Context, verb string, force bool, run func(context.Context, []string) error) (order, error) {
	command, err := m.powerCommand(ctx, verb)
	if err != nil {
		return nil, err
	}
	if !m.inhibitorsBindRoot(ctx) {
		return func(ctx context.Context) error { return run(ctx, command) }, nil
	}
	check := func(ctx context.Context) error {
		if force {
			return nil
		}
		return m.checkInhibitors(ctx, verb)
	}
	return func(ctx context.Context) error {
		if err := check(ctx); err != nil {
			return err
		}
		return run(ctx, append(command, "--check-inhibitors=no"))
	}, check(ctx)
}

// later has a command run after this process has ended.
func (m machine) later(ctx context.Context, order []string) error {
	if m.hasSystemd() {
		timer := []string{"--quiet", "--collect", "--description=warren shutdown", fmt.Sprint("--on-active=", lastWords), "--timer-property=AccuracySec=1s", "--"}
		_, err := m.run(ctx, "", "systemd-run", append(timer, order...)...)
		return err
	}
	program := m.Command(ctx, order[0])
	cmd := m.Command(ctx, "sh", append([]string{"-c", `sleep "$0" && exec "$@"`, fmt.Sprint((lastWords * m.second).Seconds())}, program.Args...)...)
	if cmd == nil {
		return errors.New("sh is not installed")
	}
	detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release()
}

func (m machine) powerCommand(ctx context.Context, verb string) ([]string, error) {
	order := []string{verb}
	if m.hasSystemd() {
		order = []string{"systemctl", "--no-ask-password", verb}
	}
	switch {
	case m.Root == "/" && os.Geteuid() != 0:
		return nil, errors.New("only root can take the machine down; try again with --user root")
	case m.Command(ctx, order[0]) == nil:
		return nil, fmt.Errorf("this machine has no program %s; if it is a container, use its host", order[0])
	}
	return order, nil
}

func (m machine) stopping(ctx context.Context) bool {
	if !m.hasSystemd() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	state, _ := m.run(ctx, "", "systemctl", "is-system-running") // fails for any state but running
	return strings.TrimSpace(state) == "stopping"
}

func (m machine) isRebooting(ctx context.Context) bool {
	if !m.hasSystemd() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	jobs, _ := m.run(ctx, "", "systemctl", "list-jobs", "--no-legend", "--full") // a failure lists none
	return strings.Contains(jobs, "reboot.target") || strings.Contains(jobs, "kexec.target")
}

// tell writes to all terminals and desktops, as far as the machine has the programs
// for it. One that hangs holds nothing up for long.
func (m machine) tell(ctx context.Context, text string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, _ = m.run(ctx, text+"\n", "wall")
	buses, _ := filepath.Glob(m.path("/run/user/*/bus"))
	for _, bus := range buses {
		folder, err := os.Stat(filepath.Dir(bus))
		cmd := m.Command(ctx, "notify-send", "--urgency=critical", "--app-name=warren", "--", text)
		if err == nil && cmd != nil {
			cmd.Env = []string{"DBUS_SESSION_BUS_ADDRESS=unix:path=" + bus, "LC_ALL=C.UTF-8"}
			asOwnerOf(folder, cmd)
			_ = cmd.Run()
		}
	}
}
