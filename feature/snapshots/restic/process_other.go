//go:build !linux

package restic

import (
	"context"
	"os/exec"
	"time"
)

// Command is a process that ends when ctx does.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// lowerPriority does nothing on this system.
func lowerPriority(*exec.Cmd) {}
