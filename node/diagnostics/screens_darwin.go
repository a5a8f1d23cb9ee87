package diagnostics

import (
	"context"

	"warren/session/screen/vnc"
)

func displays(ctx context.Context) (open []string, why error) {
	return vnc.ScreenSharing{Address: vnc.ScreenSharingAddress}.Look(ctx)
}
