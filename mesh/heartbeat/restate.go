package heartbeat

import (
	"context"
	"time"

	"warren/internal/retry"
	"warren/internal/wake"
)

// reportTimeout is how long a controller may take to respond, and also the longest pause between
// two attempts.
const reportTimeout = 5 * time.Second

// Restate keeps a controller informed of this member's power state while the member's presence
// stream to it is open. After each change it calls report until that succeeds. A controller that
// missed the wake-up would otherwise show the machine as asleep for as long as the stream lasts.
//
// changed must come from power.Watch before the stream's metadata was read. Call Restate once the
// controller has answered on the stream, since that metadata replaces any that arrived earlier.
func Restate(ctx context.Context, power *wake.Signal, changed <-chan struct{}, report func(context.Context) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}

		for backoff := (retry.Backoff{First: tick, Max: reportTimeout}); ; {
			changed = power.Watch()
			attempt, cancel := context.WithTimeout(ctx, reportTimeout)
			err := report(attempt)
			cancel()
			if err == nil || !backoff.Wait(ctx) {
				break
			}
		}
	}
}
