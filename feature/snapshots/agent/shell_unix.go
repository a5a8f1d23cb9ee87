//go:build !windows

package agent

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"warren/feature/snapshots/restic"
)

// shellCommand prepares a command line for the shell. It prefers bash, whose pipefail makes a
// pipeline fail if any of its commands fails.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := restic.Command(ctx, "/bin/sh", "-c", line)
	if bash, err := exec.LookPath("bash"); err == nil {
		cmd = restic.Command(ctx, bash, "-o", "pipefail", "-c", line)
	}
	cmd.Dir = "/"
	cmd.Env = commandEnvironment(cmd.Environ())
	return cmd
}

// commandEnvironment adapts the node's environment for a plan's command. A service has no HOME, in
// which the clients of databases look for their passwords. With NOTIFY_SOCKET, a program would report
// its state to systemd as the node's.
func commandEnvironment(ofNode []string) []string {
	var variables []string
	if self, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		variables = []string{"HOME=" + self.HomeDir, "USER=" + self.Username, "LOGNAME=" + self.Username}
	}
	variables = append(variables, ofNode...) // the last value of a name counts
	return slices.DeleteFunc(variables, func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
}

// runGuarded runs a command from shellCommand. If the node is killed meanwhile, a guard process kills
// the command's process group too. A command before a backup might otherwise stop a service after the
// restarted node has run the owed command that starts the service again.
func runGuarded(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	// The guard reads from a pipe that only this process has open, and that closes when it dies.
	guard := exec.Command("/bin/sh", "-c", `read -r _; kill -s KILL -- "-$0"`, strconv.Itoa(cmd.Process.Pid)) //nolint:noctx // a number; it is killed below
	_, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		return cmd.Wait() // the backup matters more than the guard
	}
	err = cmd.Wait()
	_ = guard.Process.Kill() // Wait would close the pipe
	_ = guard.Wait()         // it was killed
	return err
}
