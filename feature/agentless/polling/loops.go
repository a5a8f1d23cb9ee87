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

// perMember runs one goroutine for each of a changing set of members. It is not safe for concurrent
// use.
type perMember struct {
	run     func(context.Context, identity.NodeID)
	running map[identity.NodeID]func()
}

// runOnly starts a goroutine for each of ids that has none. It ends the goroutines of all other
// members, and waits for them.
func (m *perMember) runOnly(ctx context.Context, ids []identity.NodeID) {
	for id, stop := range m.running {
		if !slices.Contains(ids, id) {
			stop()
			delete(m.running, id)
		}
	}
	if m.running == nil {
		m.running = map[identity.NodeID]func(){}
	}
	for _, id := range ids {
		if m.running[id] == nil {
			ctx, cancel := context.WithCancel(ctx)
			var wait sync.WaitGroup
			wait.Go(func() { m.run(ctx, id) })
			m.running[id] = func() {
				cancel()
				wait.Wait()
			}
		}
	}
}
