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

// shutdownLog is where an error message sends the user if the machine does not go down.
const shutdownLog = "systemctl list-jobs"

func (m machine) bootID() string {
	return strings.TrimSpace(m.readText("/proc/sys/kernel/random/boot_id"))
}

// prepareReboot checks that the machine can be rebooted, and returns the function that does it.
func (m machine) prepareReboot(ctx context.Context, force bool) (powerFunc, error) {
	return m.preparePowerCommand(ctx, "reboot", force, func(ctx context.Context, command []string) error {
		_, err := m.runProgram(ctx, "", command[0], command[1:]...)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
			return nil // the shutdown has killed the command
		}
		return err
	})
}

// preparePowerOff returns a function that powers off after a delay, in which the job's result can
// be sent.
func (m machine) preparePowerOff(ctx context.Context, force bool) (powerFunc, error) {
	return m.preparePowerCommand(ctx, "poweroff", force, m.scheduleCommand)
}

// preparePowerCommand returns a function that passes the command for verb to run. It checks for
// inhibitor locks now, before any user is warned, and the function checks again. Later locks are
// ignored, so that a shutdown which has been reported does take place.
func (m machine) preparePowerCommand(ctx context.Context, verb string, force bool, run func(context.Context, []string) error) (powerFunc, error) {
	command, err := m.powerCommand(ctx, verb)
	if err != nil {
		return nil, err
	}
	if !m.inhibitorsApplyToRoot(ctx) {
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

// scheduleCommand makes a command run in powerOffDelaySeconds, after this process has ended.
func (m machine) scheduleCommand(ctx context.Context, command []string) error {
	if m.hasSystemd() {
		timer := []string{"--quiet", "--collect", "--description=warren shutdown", fmt.Sprint("--on-active=", powerOffDelaySeconds), "--timer-property=AccuracySec=1s", "--"}
		_, err := m.runProgram(ctx, "", "systemd-run", append(timer, command...)...)
		return err
	}

	program := m.Command(ctx, command[0])
	cmd := m.Command(ctx, "sh", append([]string{"-c", `sleep "$0" && exec "$@"`, fmt.Sprint((powerOffDelaySeconds * m.second).Seconds())}, program.Args...)...)
	if cmd == nil {
		return errors.New("sh is not installed")
	}

	detachCommand(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release()
}

func (m machine) powerCommand(ctx context.Context, verb string) ([]string, error) {
	command := []string{verb}
	if m.hasSystemd() {
		command = []string{"systemctl", "--no-ask-password", verb}
	}

	switch {
	// m.Root is "/" except in tests, which need not run as root.
	case m.Root == "/" && os.Geteuid() != 0:
		return nil, errors.New("only root can take the machine down; try again with --user root")
	case m.Command(ctx, command[0]) == nil:
		return nil, fmt.Errorf("this machine has no program %s; if it is a container, use its host", command[0])
	}
	return command, nil
}

func (m machine) isShuttingDown(ctx context.Context) bool {
	if !m.hasSystemd() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	state, _ := m.runProgram(ctx, "", "systemctl", "is-system-running") // fails for any state but running
	return strings.TrimSpace(state) == "stopping"
}

func (m machine) isRebooting(ctx context.Context) bool {
	if !m.hasSystemd() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	jobs, _ := m.runProgram(ctx, "", "systemctl", "list-jobs", "--no-legend", "--full") // a failure lists none
	return strings.Contains(jobs, "reboot.target") || strings.Contains(jobs, "kexec.target")
}

// notifyUsers writes text to all terminals and desktops, if the machine has the programs for that.
// The timeout keeps a program that hangs from delaying the caller for long.
func (m machine) notifyUsers(ctx context.Context, text string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	_, _ = m.runProgram(ctx, text+"\n", "wall")
	// Each logged-in user has a session bus, on which notify-send has to run as that user.
	buses, _ := filepath.Glob(m.hostPath("/run/user/*/bus"))
	for _, bus := range buses {
		folder, err := os.Stat(filepath.Dir(bus))
		cmd := m.Command(ctx, "notify-send", "--urgency=critical", "--app-name=warren", "--", text)
		if err == nil && cmd != nil {
			cmd.Env = []string{"DBUS_SESSION_BUS_ADDRESS=unix:path=" + bus, "LC_ALL=C.UTF-8"}
			runAsOwnerOf(folder, cmd)
			_ = cmd.Run()
		}
	}
}
