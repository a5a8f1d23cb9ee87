package engine

import (
	"context"
	"errors"
	"time"

	"tailscale.com/net/netmon"

	"warren/internal/retry"
)

// Await calls New, and retries with back-off while it fails with ErrNoAdapters, until ctx ends.
// It calls onWait with that error once, before the first pause.
func Await(ctx context.Context, opts Options, onWait func(error)) (*Engine, error) {
	return openWithRetry(ctx, opts, netmon.New, onWait)
}

func openWithRetry(ctx context.Context, opts Options, newMonitor monitorFactory, onWait func(error)) (*Engine, error) {
	const minPause, maxPause = 100 * time.Millisecond, 5 * time.Second
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		e, err := openEngine(opts, newMonitor)
		if !errors.Is(err, ErrNoAdapters) {
			return e, err
		}

		if pause == minPause {
			onWait(err)
		}
		if !retry.Pause(ctx, pause) {
			return nil, context.Cause(ctx)
		}
	}
}
