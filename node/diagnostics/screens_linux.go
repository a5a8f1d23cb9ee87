package diagnostics

import (
	"context"
	"os"

	"warren/node/platform"
	"warren/session/screen/wayland"
)

// findDisplays returns the displays that can be viewed, and the reason why others cannot.
func findDisplays(ctx context.Context) (viewable []string, why error) {
	return wayland.New(wayland.Config{Helper: []string{platform.Program(), os.Args[0]}}).Look(ctx)
}
