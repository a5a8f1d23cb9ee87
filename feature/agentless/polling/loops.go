package polling

import (
	"context"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
)

// at delivers at t, and never where t is zero.
func at(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}

// perMember runs one goroutine for each of a changing set of members. One goroutine uses it.
type perMember struct {
	run     func(context.Context, identity.NodeID)
	running map[identity.NodeID]func()
}

// keep starts and ends goroutines so that those of ids run, and waits for those that it ends.
func (m *perMember) keep(ctx context.Context, ids []identity.NodeID) {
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
