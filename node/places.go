package node

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
	"warren/node/host"
)

// placed is p as it runs on this machine; ok is false where it does not.
func (m *member) placed(p host.Part) (_ host.Part, ok bool) {
	switch {
	case p.On == host.Everywhere:
	case m.controller == nil:
		return p, false
	case p.Run == nil:
	case p.On == host.OnController:
		p.Run = m.whileController(p.Run)
	case p.On == host.OnLeader:
		p.Run = m.withReplica(m.whileLeader(p.Run))
	}
	return p, true
}

// withReplica waits for the log of a controller whose folder took no changes at
// its start.
func (m *member) withReplica(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for m.replica.Load() == nil {
			if !retry.Pause(ctx, thawEvery) {
				return nil
			}
		}
		return run(ctx)
	}
}

// whileController ends run when this machine is a controller no more: it would go
// on sending alerts of a fleet that no longer reports to it.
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

// whileLeader calls lead for each term of this controller, once its state is current.
func (m *member) whileLeader(lead func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		store := m.replica.Load().store
		// until waits for this controller to lead, or not to.
		until := func(ctx context.Context, leads bool) bool {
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
		for until(ctx, true) {
			if store.Verify(ctx) != nil {
				if !retry.Pause(ctx, time.Second) {
					return nil
				}
				continue
			}
			term, stop := context.WithCancel(ctx)
			leading, term := errgroup.WithContext(term)
			leading.Go(func() error { return lead(term) })
			until(term, false)
			stop()
			if err := leading.Wait(); err != nil || ctx.Err() != nil {
				return err
			}
		}
		return nil
	}
}
