package sessions

import (
	"log/slog"

	"warren/session/screen"
	"warren/session/screen/vnc"
)

// displays is the screen that macOS shares.
func (*Sessions) displays(*slog.Logger) screen.Backend {
	return vnc.ScreenSharing{Address: vnc.ScreenSharingAddress}
}

func runScreenHelper([]string) (code int, ours bool) { return 0, false }
