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
	// factsPause batches changes of endpoints: in a large mesh some machine is always moving, and
	// every plan costs milliseconds.
	factsPause = 200 * time.Millisecond
	// In a large mesh the pause is planShare times as long as the last plan took, up to
	// maxFactsPause.
	planShare     = 10
	maxFactsPause = 2 * time.Second
	// maxPlanAge limits how long a plan is trusted. A plan can change with time alone, and setting
	// the clock forward fires no timer.
	maxPlanAge = 5 * time.Minute
	// clockCheckInterval is how soon a machine notices that its clock was set, or that it has
	// slept.
	clockCheckInterval = 2 * time.Second
)

// replanOnChange recomputes and applies the plan, this machine's desired configuration, whenever
// it expires or an input changes. The inputs come from the view, the local copy of the mesh's
// state:
//   - the agreed state, which is the trust log (who is a member) and the access policy;
//   - facts, which are the keys and endpoints that members announce.
//
// It reacts to the agreed state at once, and to facts at most once every factsPause.
func (m *member) replanOnChange(ctx context.Context) error {
	for {
		agreedChanged := m.view.Watch()
		factsChanged := m.view.Facts().Watch()

		began := time.Now()
		plannedFrom := m.view.Now()
		if err := m.converge(); err != nil {
			return err
		}
		m.announceIfClockSuspect()
		plannedAt := time.Now()

		pause := factsPause
		if m.isLargeMesh() { // limit planning's share of time while thousands start or join
			pause = min(max(pause, planShare*plannedAt.Sub(began)), maxFactsPause)
			retry.Pause(ctx, pause/planShare)
		}

		// Wait for a reason to plan again. A case that does not continue ends the wait.
		for isExpired := m.newExpiryCheck(plannedAt); ; {
			select {
			case <-ctx.Done():
				return nil
			case <-agreedChanged:
				agreedChanged = m.view.Watch()
				inputsUnchanged := m.view.Now().OnlyRevised(plannedFrom) // as after an audit record
				if inputsUnchanged && !isExpired() {
					continue
				}
			case <-time.After(m.nextClockCheck()):
				if !isExpired() {
					continue
				}
			case <-factsChanged:
				retry.PauseOrWake(ctx, pause-time.Since(plannedAt), agreedChanged)
			}
			break
		}

		if mayHaveLostMembers(plannedFrom.Log, m.view.Now().Log) {
			m.view.Facts().Prune()
		}
	}
}

// mayHaveLostMembers reports whether the trust log has changed in a way that can make facts
// obsolete: it is shorter, or has another number of revocations or of edits to members' records
// (which Changed counts).
func mayHaveLostMembers(before, after *trust.Log) bool {
	if after == before {
		return false
	}
	return after.Len() < before.Len() || after.Changed() != before.Changed() || len(after.Revocations()) != len(before.Revocations())
}

// nextClockCheck returns how long to wait before checking whether the plan has expired.
func (m *member) nextClockCheck() time.Duration {
	wait := clockCheckInterval
	if p := m.currentPlan(); !p.Until.IsZero() {
		wait = max(0, min(wait, time.Until(p.Until)))
	}
	return wait
}

// newExpiryCheck returns a function that reports whether time alone has outdated the current plan.
func (m *member) newExpiryCheck(plannedAt time.Time) func() bool {
	checkpointThen := m.latestCheckpointTime()
	return func() bool {
		// Round(0) strips the monotonic reading, so that wall clock times are compared.
		return isPlanExpired(m.currentPlan().Until, plannedAt.Round(0), time.Now().Round(0), checkpointThen, m.latestCheckpointTime()) ||
			time.Since(plannedAt) >= maxPlanAge
	}
}

// isPlanExpired reports whether the wall clock has gone back since plannedAt, or whether the plan's
// deadline until has passed. So that a slow clock extends no rights, the deadline also passes by
// the time that controllers sign in their audit checkpoints, if that has advanced since planning.
func isPlanExpired(until, plannedAt, now, checkpointThen, checkpointNow time.Time) bool {
	if now.Before(plannedAt) {
		return true
	}
	if until.IsZero() {
		return false
	}

	passedByCheckpoint := checkpointNow.After(checkpointThen) && !checkpointNow.Before(until)
	return !now.Before(until) || passedByCheckpoint
}

// latestCheckpointTime returns the latest time in the controllers' audit checkpoints. It ignores a
// time that is more than a day ahead. Checkpoints never go back, so a controller whose clock was
// once years ahead would otherwise end all time-limited memberships for good.
func (m *member) latestCheckpointTime() (latest time.Time) {
	for _, c := range m.auditor.witness.Newest() {
		if c.Time.After(latest) && time.Until(c.Time) <= trust.ClockSkew {
			latest = c.Time
		}
	}
	return latest
}

// converge computes the plan and applies it to every part, that is, every running component of the
// node. A part that fails keeps its previous configuration; the other parts still converge.
func (m *member) converge() error {
	m.convergeMu.Lock()
	defer m.convergeMu.Unlock()

	snapshot := m.view.Now()
	if snapshot.Log == nil {
		return nil
	}

	// Collect the local settings that affect the plan.
	self := plan.Self{ID: m.key.ID(), RefuseRoutes: m.cfg.Up.RefuseRoutes}
	for _, f := range m.cfg.Features {
		if f.Wants != nil {
			f.Wants(&self)
		}
	}

	p, err := plan.For(plan.View{
		Log: snapshot.Log, Policy: snapshot.Policy,
		Keys: m.view.Facts().Keys, Endpoints: m.view.Facts().Endpoints, Now: time.Now(),
		Vouched: m.latestCheckpointTime(), // the time according to the controllers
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
	m.view.Want(p.Pool.Concerns()) // cache only the facts of the machines that this plan needs
	defer m.replanned.Raise()

	for _, part := range m.activeParts {
		if part.Apply == nil {
			continue
		}
		if err := part.Apply(snapshot, p); err != nil {
			m.log.Error("a part did not take the plan", "part", part.Name, "err", err)
		}
	}
	return nil
}
