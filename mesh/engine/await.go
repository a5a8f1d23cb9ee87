package engine

import (
	"context"
	"errors"
	"time"

	"tailscale.com/net/netmon"

	"warren/internal/retry"
)

// Await is New, tried again for as long as it fails with ErrNoAdapters and ctx lasts.
// waiting is called with that error once, before the first pause.
func Await(ctx context.Context, opts Options, waiting func(error)) (*Engine, error) {
	return await(ctx, opts, netmon.New, waiting)
}

func await(ctx context.Context, opts Options, watch watcher, waiting func(error)) (*Engine, error) {
	const first, longest = 100 * time.Millisecond, 5 * time.Second
	for pause := first; ; pause = min(2*pause, longest) {
		e, err := open(opts, watch)
		if !errors.Is(err, ErrNoAdapters) {
			return e, err
		}
		if pause == first {
			waiting(err)
		}
		if !retry.Pause(ctx, pause) {
			return nil, context.Cause(ctx)
		}
	}
}
