package action

import (
	"context"
	"os/exec"

	"warren/fleet/internal/winsys"
)

// system holds the OS calls and paths that tests replace.
type system struct {
	// initiateShutdown reboots or powers off after the given delay.
	initiateShutdown func(reboot bool, seconds uint32) error
	// showMessage shows a text to all users who are logged in.
	showMessage func(text string)
	// defenderCommand prepares a call of MpCmdRun.exe, or returns nil if it is not installed.
	defenderCommand func(ctx context.Context, args ...string) *exec.Cmd
	// scanLog is the file from which the inventory reads the findings of virus scans.
	scanLog string
}

func thisSystem() system {
	return system{initiateShutdown, showMessage, defenderCommand, winsys.ScanLog()}
}
