package diagnostics

import (
	"context"

	"warren/session/screen/vnc"
)

// findDisplays returns the displays that can be viewed through Screen Sharing, and why others
// cannot.
func findDisplays(ctx context.Context) (viewable []string, why error) {
	return vnc.ScreenSharing{Address: vnc.ScreenSharingAddress}.Look(ctx)
}
