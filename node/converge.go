package node

import (
	"context"
	"errors"
	"time"

	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/plan"
)

const (
	// factsPause collects endpoint changes: in a large mesh somebody always
	// moves, and every plan costs milliseconds.
	factsPause = 200 * time.Millisecond
	// In a large mesh the pause is planShare times what the last plan took, up to longestPause.
	planShare    = 10
	longestPause = 2 * time.Second
	// lookAgain bounds how long a plan that changes with time alone is
	// trusted: a clock that is set forward wakes no timer.
	lookAgain = 5 * time.Minute
	// clockLook is how soon a machine notices that its clock was set, or that it has slept.
	clockLook = 2 * time.Second
)

// watch applies the plan whenever what it follows from has changed: at once
// for what is agreed on; for endpoints at once too, but not more often than
// every factsPause.
func (m *member) watch(ctx context.Context) error {
	for {
		agreed := m.view.Watch()
		facts := m.view.Facts().Watch()
		formats := m.view.WatchFormats()
		began := time.Now()
		planned := m.view.Now()
		if err := m.converge(); err != nil {
			return err
		}
		m.restateTime()
		done := time.Now()
		pause := factsPause
		if m.now().Pool != nil { // where thousands start or join at once, plans get a share of the time
			pause = min(max(pause, planShare*done.Sub(began)), longestPause)
			retry.Pause(ctx, pause/planShare)
		}
		for due := m.whenDue(done); ; {
			select {
			case <-ctx.Done():
				return nil
			case <-agreed:
				agreed = m.view.Watch()
				if m.view.Now().OnlyRevised(planned) && !due() {
					continue
				}
			case <-time.After(m.nextLook()):
				if !due() {
					continue
				}
			case <-facts:
				retry.PauseOrWake(ctx, pause-time.Since(done), agreed)
			case <-formats:
				retry.PauseOrWake(ctx, pause-time.Since(done), agreed)
			}
			break
		}
		if now, log := m.view.Now().Log, planned.Log; now != log && (now.Len() < log.Len() || now.Changed() != log.Changed() || len(now.Revocations()) != len(log.Revocations())) {
			m.view.Facts().Prune()
		}
	}
}

// nextLook is how long to wait before looking at the clocks.
func (m *member) nextLook() time.Duration {
	wait := clockLook
	if p := m.now(); !p.Until.IsZero() {
		wait = max(0, min(wait, time.Until(p.Until)))
	}
	return wait
}

// whenDue gives a function that tells whether time alone has outdated the plan made at done.
func (m *member) whenDue(done time.Time) func() bool {
	vouched := m.vouched()
	return func() bool {
		return outdated(m.now().Until, done.Round(0), time.Now().Round(0), vouched, m.vouched()) || time.Since(done) >= lookAgain
	}
}

// outdated goes by the wall clock, which was at done when the plan was made, and by what the
// controllers had vouched for then and have now.
func outdated(until, done, now, vouchedThen, vouchedNow time.Time) bool {
	return now.Before(done) || !until.IsZero() && (!now.Before(until) || vouchedNow.After(vouchedThen) && !vouchedNow.Before(until))
}

// vouched is the latest time in the controllers' checkpoints. One that is more than a day
// ahead does not count: checkpoints never go back, so a controller's clock that was once years
// ahead would otherwise end all stays for good.
func (m *member) vouched() (latest time.Time) {
	for _, c := range m.auditor.witness.Newest() {
		if c.Time.After(latest) && time.Until(c.Time) <= trust.ClockSkew {
			latest = c.Time
		}
	}
	return latest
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
		Log: now.Log, Policy: now.Policy,
		Keys: m.view.Facts().Keys, Endpoints: m.view.Facts().Endpoints, Now: time.Now(), Vouched: m.vouched(),
		Older: m.view.BeforePools,
	}, self)
	if errors.Is(err, trust.ErrDamaged) {
		return fault.New(fault.Internal, "%s: %w", m.files.View().LogDir(), err).Because("corrupt").
			Try("check the disk, and start the node again; it fetches the log anew")
	}
	if errors.Is(err, plan.ErrNotMember) {
		return fault.New(fault.Invalid, "the state folder %s does not fit together: the mesh has no record of node %s", m.cfg.Dir, m.key.ID().Short()).
			Try("restore it from a backup, or warren leave and join anew")
	}
	if err != nil {
		return err
	}
	m.plan.Store(&p)
	m.view.Want(p.Pool.Concerns())
	defer m.replanned.Raise()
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
