package heartbeat

import (
	"context"
	"time"

	"warren/internal/retry"
	"warren/internal/wake"
)

// restateTime is what a controller may take to answer, and the longest pause between two attempts.
const restateTime = 5 * time.Second

// Restate runs on a member while it attends a controller. After each change of its power state it
// calls tell until that succeeds. A controller that missed the wake-up would otherwise report
// the machine as asleep for as long as the stream lasts.
//
// changed must come from power.Watch before the stream's metadata was read. Call Restate once the
// controller has answered on the stream, since that metadata replaces any that arrived earlier.
func Restate(ctx context.Context, power *wake.Signal, changed <-chan struct{}, tell func(context.Context) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		for backoff := (retry.Backoff{First: tick, Max: restateTime}); ; {
			changed = power.Watch()
			attempt, cancel := context.WithTimeout(ctx, restateTime)
			err := tell(attempt)
			cancel()
			if err == nil || !backoff.Wait(ctx) {
				break
			}
		}
	}
}
