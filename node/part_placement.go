package node

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
	"warren/node/host"
)

// placePart wraps p, a long-running component of the node, so that it runs only where p.On says:
// everywhere, on controllers or on the Raft leader. ok is false if p does not run on this machine.
func (m *member) placePart(p host.Part) (_ host.Part, ok bool) {
	switch {
	case p.On == host.Everywhere:
		return p, true
	case m.controller == nil: // this machine is not a controller
		return p, false
	case p.Run == nil: // nothing to wrap
		return p, true
	case p.On == host.OnController:
		p.Run = m.whileController(p.Run)
	case p.On == host.OnLeader:
		p.Run = m.withReplica(m.whileLeader(p.Run))
	}
	return p, true
}

// withReplica delays run until the Raft log is open. The log opens late on a controller whose state
// directory was unwritable at its start.
func (m *member) withReplica(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for m.replica.Load() == nil {
			if !retry.Pause(ctx, writableCheckInterval) {
				return nil
			}
		}
		return run(ctx)
	}
}

// whileController cancels run when this machine stops being a controller. It would otherwise keep
// sending alerts about a fleet that no longer reports to it.
func (m *member) whileController(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		done := make(chan error, 1)
		go func() { done <- run(ctx) }()

		for {
			changed := m.view.Watch()
			if !m.view.Now().Log.IsController(m.key.ID()) {
				stop()
			}
			select {
			case err := <-done:
				return err
			case <-changed:
			}
		}
	}
}

// whileLeader calls lead each time this controller becomes the leader and its state is current, and
// cancels it when the leadership ends.
func (m *member) whileLeader(lead func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		store := m.replica.Load().store
		// awaitLeadership waits until this controller leads, or until it does not if leads is
		// false. It returns false if ctx ends first.
		awaitLeadership := func(ctx context.Context, leads bool) bool {
			for {
				changed := store.Changed()
				if leader, _ := store.Leader(); (leader == m.key.ID()) == leads {
					return true
				}
				select {
				case <-ctx.Done():
					return false
				case <-changed:
				}
			}
		}

		const gained, lost = true, false
		for awaitLeadership(ctx, gained) {
			if store.Verify(ctx) != nil {
				if !retry.Pause(ctx, time.Second) {
					return nil
				}
				continue
			}

			term, stop := context.WithCancel(ctx)
			leading, term := errgroup.WithContext(term)
			leading.Go(func() error { return lead(term) })
			awaitLeadership(term, lost)
			stop()
			if err := leading.Wait(); err != nil || ctx.Err() != nil {
				return err
			}
		}
		return nil
	}
}
