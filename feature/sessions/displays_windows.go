package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/win32"
)

// displays are the screens of this machine's sessions.
func (ss *Sessions) displays(log *slog.Logger) screen.Backend {
	return win32.New(win32.Config{Helper: ss.machine.Helper, Log: log})
}

func runScreenHelper(args []string) (code int, ours bool) { return win32.RunHelper(args) }
