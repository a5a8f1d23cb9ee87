package node

import (
	"context"
	"errors"
	"time"

	"warren/node/fault"
	"warren/node/plan"
)

const (
	// factsPause collects endpoint changes: in a large mesh somebody always
	// moves, and every plan costs milliseconds.
	factsPause = 200 * time.Millisecond
	// lookAgain bounds how long a plan that changes with time alone is
	// trusted: a clock that is set forward wakes no timer.
	lookAgain = 5 * time.Minute
)

// watch applies the plan whenever what it follows from has changed: at once
// for what is agreed on; for endpoints at once too, but not more often than
// every factsPause.
func (m *member) watch(ctx context.Context) error {
	for {
		agreed, facts := m.view.Watch(), m.view.Facts().Watch()
		if err := m.converge(); err != nil {
			return err
		}
		done := time.Now()
		wait := lookAgain
		if p := m.now(); !p.Until.IsZero() {
			wait = max(0, min(wait, time.Until(p.Until)))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-agreed:
			m.view.Facts().Prune()
		case <-time.After(wait):
		case <-facts:
			select {
			case <-ctx.Done():
				return nil
			case <-agreed:
			case <-time.After(factsPause - time.Since(done)):
			}
		}
	}
}

// converge computes the plan and gives every part its share. One that fails
// keeps what it had; the others still converge.
func (m *member) converge() error {
	m.converging.Lock()
	defer m.converging.Unlock()
	now := m.view.Now()
	if now.Log == nil {
		return nil
	}
	self := plan.Self{ID: m.key.ID(), RefuseRoutes: m.cfg.Up.RefuseRoutes}
	for _, f := range m.cfg.Features {
		if f.Wants != nil {
			f.Wants(&self)
		}
	}
	p, err := plan.For(plan.View{
		Revision: now.Revision, Log: now.Log, Policy: now.Policy,
		Keys: m.view.Facts().Keys, Endpoints: m.view.Facts().Endpoints, Now: time.Now(),
	}, self)
	if errors.Is(err, plan.ErrNotMember) {
		return fault.New(fault.Invalid, "the state folder %s does not fit together: the mesh has no record of node %s", m.cfg.Dir, m.key.ID().Short()).
			Try("restore it from a backup, or warren leave and join anew")
	}
	if err != nil {
		return err
	}
	m.plan.Store(&p)
	for _, part := range m.active {
		if part.Apply == nil {
			continue
		}
		if err := part.Apply(now, p); err != nil {
			m.log.Error("a part did not take the plan", "part", part.Name, "err", err)
		}
	}
	return nil
}
