package patch

import (
	"context"
	"time"

	"warren/fleet/job"
	"warren/fleet/job/action"
)

// reboot restarts the machine. It waits for the notice period only if somebody is logged in.
func reboot(ctx context.Context, c job.Call, notice time.Duration) error {
	if !action.InUse(ctx) {
		notice = 0
	}
	return action.Reboot(ctx, c, action.Notice{Delay: notice, Message: "Packages have been updated. Please save your work."})
}
