package polling

import (
	"context"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
)

// timerAt returns a channel that delivers at t, or never if t is the zero time.
func timerAt(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}

// memberWorkers runs one goroutine for each of a changing set of members. It is not safe for concurrent
// use.
type memberWorkers struct {
	run func(context.Context, identity.NodeID)
	// stopFuncs has a function for each member, which ends its goroutine and waits for it.
	stopFuncs map[identity.NodeID]func()
}

// runOnly starts a goroutine for each of ids that has none. It ends the goroutines of all other
// members, and waits for them.
func (m *memberWorkers) runOnly(ctx context.Context, ids []identity.NodeID) {
	for id, stop := range m.stopFuncs {
		if !slices.Contains(ids, id) {
			stop()
			delete(m.stopFuncs, id)
		}
	}

	if m.stopFuncs == nil {
		m.stopFuncs = map[identity.NodeID]func(){}
	}
	for _, id := range ids {
		if m.stopFuncs[id] == nil {
			ctx, cancel := context.WithCancel(ctx)
			var wg sync.WaitGroup
			wg.Go(func() { m.run(ctx, id) })
			m.stopFuncs[id] = func() {
				cancel()
				wg.Wait()
			}
		}
	}
}
