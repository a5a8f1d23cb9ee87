package diagnostics

import (
	"context"

	"warren/session/screen/vnc"
)

// Parts of findings that differ between systems.
const (
	diskCheck   = "Disk Utility"
	setMTU      = "ifconfig %s mtu %d"
	portUser    = "sudo lsof -nP -i :%d"
	otherPort   = "another listen: address"
	noInterface = "the only mode on macOS"
)

func displays(ctx context.Context) (open []string, why error) {
	return vnc.ScreenSharing{Address: vnc.ScreenSharingAddress}.Look(ctx)
}
