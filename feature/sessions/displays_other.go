//go:build !windows

package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/virtual"
	"warren/session/screen/x11"
)

// displays are those of this machine's X servers, or a virtual one.
func (ss *Sessions) displays(log *slog.Logger) screen.Backend {
	inner := x11.New(x11.Config{Folder: ss.machine.Files.Dir().Held(), Helper: ss.machine.Helper})
	return virtual.New(virtual.Config{Inner: inner, User: ss.machine.Options.DesktopUser, HostFiles: ss.machine.Options.HostFiles, Log: log})
}

func runScreenHelper(args []string) (code int, ours bool) { return x11.RunHelper(args) }
