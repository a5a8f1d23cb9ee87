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

// renewEvery is how often this machine looks whether its record is due, unless
// Config says otherwise.
const renewEvery = time.Hour

// renew keeps this machine's own record from ending, and a gateway's clients'.
// It also looks whenever a controller begins to answer, since a laptop may be on for only minutes.
func (m *member) renew(ctx context.Context) error {
	every := cmp.Or(m.cfg.RenewEvery, renewEvery)
	backoff := retry.Backoff{First: min(every, 5*time.Second), Max: every}
	for {
		contact := m.follower.changed.Watch()
		pause := every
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
		case <-contact: // the controller may not lead yet
			backoff.Reset()
		default:
		}
	}
}

func (m *member) renewOwnRecord(ctx context.Context, offset func() time.Duration) error {
	now := m.renewalTime(m.key.ID(), offset)
	if !m.due(m.key.ID(), now) {
		return nil
	}
	return m.renewRecord(ctx, m.key, now)
}

// renewalTime is the time by which a record is renewed. Two clocks have to agree, so that a controller
// alone cannot lead the log's time into the future. The controller's clock replaces this machine's only
// where the log shows that this one is slow, or where the record would otherwise end.
func (m *member) renewalTime(id identity.NodeID, offset func() time.Duration) time.Time {
	log := m.view.Now().Log
	d, _ := log.Device(id)
	now := time.Now()
	if clockIsLost := d.LifeBegan().Sub(now) > 2*policy.Grace; clockIsLost {
		return now.Add(offset())
	}

	mayGiveWay := policy.ClockOf(log, now).Behind() || d.NotAfter.Sub(now) < trust.ExpiryNotice
	if mayGiveWay && m.due(id, now) && offset().Abs() <= policy.Grace {
		return now.Add(offset())
	}
	return now
}

// renewClients stays well below the rate at which a controller takes a member's calls.
func (m *member) renewClients(ctx context.Context, offset func() time.Duration) {
	const perSecond = 5
	pace := rate.NewLimiter(perSecond, 1)
	for _, c := range m.now().Gateway.Clients {
		now := m.renewalTime(c.ID, offset)
		if !m.due(c.ID, now) || pace.Wait(ctx) != nil {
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

// due tells that a record is old enough to be renewed, and not too old.
func (m *member) due(id identity.NodeID, now time.Time) bool {
	d, ok := m.view.Now().Log.Device(id)
	return ok && !d.Revoked && !d.Final && !d.NotAfter.IsZero() && !now.Before(d.RenewAt()) && !d.Expired(now)
}

func (m *member) renewRecord(ctx context.Context, key identity.NodeKey, now time.Time) error {
	d, _ := m.view.Now().Log.Device(key.ID())
	here, err := d.SignStillHere(m.mesh, now, key)
	if err != nil {
		return err
	}
	if !m.isController() {
		return m.remote().Renew(ctx, here)
	}
	return m.replica.Load().Enter(ctx, &warrenv1.Renewal{Statement: here}, func(log *trust.Log) bool {
		now, _ := log.Device(d.ID)
		return now.Epoch > d.Epoch
	})
}
