package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/virtual"
	"warren/session/screen/wayland"
	"warren/session/screen/x11"
)

// newScreenBackend returns a backend that shows this machine's Wayland desktops and X displays, or
// a virtual display.
func (ss *Sessions) newScreenBackend(log *slog.Logger) screen.Backend {
	inner := wayland.New(wayland.Config{Helper: ss.machine.Helper, HostFiles: ss.machine.Options.HostFiles, HeldFolder: ss.machine.Files.Dir().Held()})
	return virtual.New(virtual.Config{Inner: inner, User: ss.machine.Options.DesktopUser, HostFiles: ss.machine.Options.HostFiles, Log: log})
}

func runScreenHelper(args []string) (code int, isHelper bool) {
	if code, isHelper := wayland.RunHelper(args); isHelper {
		return code, true
	}
	return x11.RunHelper(args)
}
