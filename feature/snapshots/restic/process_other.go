//go:build !linux

package restic

import (
	"context"
	"os"
	"os/exec"
	"time"
)

// Command is like exec.CommandContext, but limits the wait for the output of a process that has
// ended.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// InheritFiles does nothing on this system, which has no paths like Linux's /proc/self/fd.
func InheritFiles(*exec.Cmd, ...*os.File) {}

func startProgram(cmd *exec.Cmd) error { return cmd.Start() }

// lowerPriority does nothing on this system.
func lowerPriority(*exec.Cmd) {}
