package agent

import (
	"context"
	"os/exec"
	"syscall"

	"warren/feature/snapshots/restic"
)

// shellCommand returns a command that runs line in cmd.exe. PowerShell is not used, since it would
// re-encode a dump as text. cmd.exe has its own rules for quotes, so the line is passed without
// Go's quoting.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := restic.Command(ctx, "cmd.exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return cmd
}

// runGuarded runs a command. Unlike on Unix there is no guard process, so the command keeps running
// if the node is killed.
func runGuarded(cmd *exec.Cmd) error { return cmd.Run() }
