package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway/clients"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
)

// defaultRenewInterval is the default for Config.RenewEvery.
const defaultRenewInterval = time.Hour

// runRenewals keeps this machine's membership from expiring. Its record in the trust log, the
// mesh's signed history of members, lasts for a limited time. To extend it, the machine signs a
// timestamped renewal, which a controller appends to the log. A gateway does the same for its
// clients, the phones and routers that run plain WireGuard.
//
// Besides its periodic check, runRenewals checks whenever a controller starts to respond, since a
// laptop may be on for only minutes.
func (m *member) runRenewals(ctx context.Context) error {
	interval := cmp.Or(m.cfg.RenewEvery, defaultRenewInterval)
	backoff := retry.Backoff{First: min(interval, 5*time.Second), Max: interval}
	for {
		contact := m.follower.contactChanged.Watch()
		pause := interval
		offset := sync.OnceValue(func() time.Duration { return m.controllerOffset(ctx) })
		if err := m.renewOwnRecord(ctx, offset); err != nil && ctx.Err() == nil {
			m.log.Warn("own record was not renewed", "err", err)
			pause = backoff.Next()
		}
		m.renewClients(ctx, offset)

		if !retry.PauseOrWake(ctx, retry.Jitter(pause), contact) {
			return nil
		}
		select {
		case <-contact: // retry soon, since a controller that has just come back may not lead yet
			backoff.Reset()
		default:
		}
	}
}

func (m *member) renewOwnRecord(ctx context.Context, offset func() time.Duration) error {
	now := m.renewalTime(m.key.ID(), offset)
	if !m.isRenewalDue(m.key.ID(), now) {
		return nil
	}
	return m.renewRecord(ctx, m.key, now)
}

// renewalTime returns the time with which to sign a renewal. offset returns how far a controller's
// clock is ahead. The time is normally this machine's own, so that a controller alone cannot move
// the log's time into the future. There are two exceptions.
func (m *member) renewalTime(id identity.NodeID, offset func() time.Duration) time.Time {
	log := m.view.Now().Log
	d, _ := log.Device(id)
	now := time.Now()

	// This clock is weeks before the record's last renewal, and so is useless.
	lastRenewed := d.LifeBegan()
	if clockIsLost := lastRenewed.Sub(now) > 2*policy.Grace; clockIsLost {
		return now.Add(offset())
	}

	// This clock is behind the log's newest entry, or the record is about to expire. The
	// controller's time then counts if the clocks differ by at most policy.Grace, a week.
	isClockSlow := policy.ClockOf(log, now).Behind()
	expiresSoon := d.NotAfter.Sub(now) < trust.ExpiryNotice
	mayUseController := isClockSlow || expiresSoon
	if mayUseController && m.isRenewalDue(id, now) && offset().Abs() <= policy.Grace {
		return now.Add(offset())
	}
	return now
}

// renewClients renews the due records of a gateway's clients, well below a controller's rate limit.
func (m *member) renewClients(ctx context.Context, offset func() time.Duration) {
	const perSecond = 5
	pace := rate.NewLimiter(perSecond, 1)
	for _, c := range m.currentPlan().Gateway.Clients {
		now := m.renewalTime(c.ID, offset)
		if !m.isRenewalDue(c.ID, now) || pace.Wait(ctx) != nil {
			continue
		}
		if err := m.renewRecord(ctx, clients.NodeKey(m.key, c.WireGuard), now); err != nil && ctx.Err() == nil {
			m.log.Warn("a client's record was not renewed", "node", c.ID.Short(), "err", err)
			if fault.KindOf(err) == fault.Unavailable {
				return
			}
		}
	}
}

// isRenewalDue reports whether a record is old enough to be renewed, and has not expired.
func (m *member) isRenewalDue(id identity.NodeID, now time.Time) bool {
	d, ok := m.view.Now().Log.Device(id)
	if !ok || d.Revoked {
		return false
	}

	// A Final record has a fixed end, and a record without NotAfter never ends.
	isRenewable := !d.Final && !d.NotAfter.IsZero()
	return isRenewable && !now.Before(d.RenewAt()) && !d.Expired(now)
}

// renewRecord signs a renewal with the record's key, and has it appended to the trust log.
func (m *member) renewRecord(ctx context.Context, key identity.NodeKey, now time.Time) error {
	d, _ := m.view.Now().Log.Device(key.ID())
	renewal, err := d.SignStillHere(m.mesh, now, key)
	if err != nil {
		return err
	}

	if !m.isController() {
		return m.remoteProposer().Renew(ctx, renewal)
	}

	isRenewed := func(log *trust.Log) bool {
		current, _ := log.Device(d.ID)
		return current.Epoch > d.Epoch // each renewal raises the epoch
	}
	return m.replica.Load().Enter(ctx, &warrenv1.Renewal{Statement: renewal}, isRenewed)
}
