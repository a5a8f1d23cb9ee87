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

// shellCommand returns a command that runs line in a shell. It prefers bash, whose pipefail option
// makes a pipeline fail if any of its commands fails.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := restic.Command(ctx, "/bin/sh", "-c", line)
	if bash, err := exec.LookPath("bash"); err == nil {
		cmd = restic.Command(ctx, bash, "-o", "pipefail", "-c", line)
	}
	cmd.Dir = "/"
	cmd.Env = commandEnvironment(cmd.Environ())
	return cmd
}

// commandEnvironment adapts the node's environment for a plan's command. It adds HOME, USER and
// LOGNAME, because a service has no HOME, and database clients look for their passwords there. It
// removes NOTIFY_SOCKET, with which a program would report its own state to systemd as the node's.
func commandEnvironment(nodeEnv []string) []string {
	var variables []string
	if self, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		variables = []string{"HOME=" + self.HomeDir, "USER=" + self.Username, "LOGNAME=" + self.Username}
	}
	variables = append(variables, nodeEnv...) // the last value of a variable wins
	return slices.DeleteFunc(variables, func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
}

// runGuarded runs a command from shellCommand, together with a guard process. If the node is killed
// meanwhile, the guard kills the command's process group. Otherwise a leftover before-command could
// stop a service after the restarted node has run the after-command that starts that service again.
func runGuarded(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}

	// The guard blocks on a pipe that only the node can write to. The pipe closes when the node
	// dies.
	guard := exec.Command("/bin/sh", "-c", `read -r _; kill -s KILL -- "-$0"`, strconv.Itoa(cmd.Process.Pid)) //nolint:noctx // a number; it is killed below
	_, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		return cmd.Wait() // the backup matters more than the guard
	}

	err = cmd.Wait()
	_ = guard.Process.Kill() // first, since Wait would close the pipe and trigger the guard
	_ = guard.Wait()         // the error only says that the guard was killed
	return err
}
