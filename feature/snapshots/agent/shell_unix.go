//go:build !windows

package agent

import (
	"context"
	"os/exec"
	"strconv"

	"warren/feature/snapshots/restic"
)

// shell prefers bash, with which a pipeline fails where any of its commands does.
func shell(ctx context.Context, line string) *exec.Cmd {
	cmd := restic.Command(ctx, "/bin/sh", "-c", line)
	if bash, err := exec.LookPath("bash"); err == nil {
		cmd = restic.Command(ctx, bash, "-o", "pipefail", "-c", line)
	}
	cmd.Dir = "/"
	return cmd
}

// runGuarded runs a command that the function shell has made. If the node is killed meanwhile, the
// command's process group is killed too. It might otherwise stop a service after the restarted node
// has run the command that starts it.
func runGuarded(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	// The guard reads from a pipe that only this process has open, and that closes when it dies.
	guard := exec.Command("/bin/sh", "-c", `read -r _; kill -s KILL -- "-$0"`, strconv.Itoa(cmd.Process.Pid)) //nolint:gosec,noctx // a number; it is killed below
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
