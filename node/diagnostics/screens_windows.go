package diagnostics

import (
	"context"

	"warren/session/screen/win32"
)

// findDisplays returns the displays that can be viewed, and the reason why others cannot.
func findDisplays(ctx context.Context) (viewable []string, why error) {
	return win32.New(win32.Config{}).Look(ctx)
}
