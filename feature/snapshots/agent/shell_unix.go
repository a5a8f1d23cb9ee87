//go:build !windows

package agent

import (
	"context"
	"os/exec"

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
