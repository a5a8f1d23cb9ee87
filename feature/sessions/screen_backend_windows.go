package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/win32"
)

// newScreenBackend returns a backend that shows the screens of this machine's Windows sessions.
func (ss *Sessions) newScreenBackend(log *slog.Logger) screen.Backend {
	return win32.New(win32.Config{Helper: ss.machine.Helper, Log: log})
}

func runScreenHelper(args []string) (code int, isHelper bool) { return win32.RunHelper(args) }
