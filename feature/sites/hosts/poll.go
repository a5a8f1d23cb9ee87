package hosts

import (
	"context"
	"sync"
	"time"
)

// gracePeriod is how long the slower gateways get once one gateway has answered. If a site's first
// gateway is dead, a request takes that much longer.
const gracePeriod = time.Second

// Poll calls ask concurrently for the gateways 0 to n-1, and returns when all calls have returned.
// The calls' context ends gracePeriod after one call returns answered, and at once when one call
// returns enough.
func Poll(ctx context.Context, n int, ask func(ctx context.Context, i int) (answered, enough bool)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	startGracePeriod := sync.OnceFunc(func() { time.AfterFunc(gracePeriod, cancel) })

	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			switch answered, enough := ask(ctx, i); {
			case enough:
				cancel()
			case answered:
				startGracePeriod()
			}
		})
	}
	calls.Wait()
}
