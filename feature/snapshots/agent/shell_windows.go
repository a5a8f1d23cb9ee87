package agent

import (
	"context"
	"os/exec"
	"syscall"

	"warren/feature/snapshots/restic"
)

// shellCommand prepares a command line for cmd.exe, since PowerShell would recode a dump as text.
// cmd.exe has its own rules for quotes, so the line is passed without Go's quoting.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := restic.Command(ctx, "cmd.exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return cmd
}

// runGuarded has no guard on Windows, where the command outlives a node that is killed.
func runGuarded(cmd *exec.Cmd) error { return cmd.Run() }
