package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/vnc"
)

// newScreenBackend returns a backend that connects to the Screen Sharing service of macOS.
func (*Sessions) newScreenBackend(*slog.Logger) screen.Backend {
	return vnc.ScreenSharing{Address: vnc.ScreenSharingAddress}
}

func runScreenHelper([]string) (code int, isHelper bool) { return 0, false }
