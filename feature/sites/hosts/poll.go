package hosts

import (
	"context"
	"sync"
	"time"
)

// grace is how long slower gateways get once one has answered. A site whose first
// gateway is dead costs that much.
const grace = time.Second

// Poll calls ask for the gateways 0 to n-1 at once, and returns when all calls have.
// Their context ends shortly after one has reported an answer, and at once when one
// reports that its answer is enough.
func Poll(ctx context.Context, n int, ask func(ctx context.Context, i int) (answered, enough bool)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hurry := sync.OnceFunc(func() { time.AfterFunc(grace, cancel) })
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			switch answered, enough := ask(ctx, i); {
			case enough:
				cancel()
			case answered:
				hurry()
			}
		})
	}
	calls.Wait()
}
