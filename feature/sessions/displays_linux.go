package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/virtual"
	"warren/session/screen/wayland"
	"warren/session/screen/x11"
)

// displays are this machine's Wayland desktops and X displays, or a virtual one.
func (ss *Sessions) displays(log *slog.Logger) screen.Backend {
	inner := wayland.New(wayland.Config{Helper: ss.machine.Helper, HostFiles: ss.machine.Options.HostFiles, HeldFolder: ss.machine.Files.Dir().Held()})
	return virtual.New(virtual.Config{Inner: inner, User: ss.machine.Options.DesktopUser, HostFiles: ss.machine.Options.HostFiles, Log: log})
}

func runScreenHelper(args []string) (code int, ours bool) {
	if code, ours := wayland.RunHelper(args); ours {
		return code, true
	}
	return x11.RunHelper(args)
}
