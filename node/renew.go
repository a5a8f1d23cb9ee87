package node

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/time/rate"

	warrenv1 "warren/api/warren/v1"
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
		if err := m.renewOwnRecord(ctx); err != nil && ctx.Err() == nil {
			m.log.Warn("own record was not renewed", "err", err)
			pause = backoff.Next()
		}
		m.renewClients(ctx)
		m.stateTimeIfExpired()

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

func (m *member) renewOwnRecord(ctx context.Context) error {
	if !m.due(m.key.ID()) {
		return nil
	}
	return m.renewRecord(ctx, m.key)
}

// stateTimeIfExpired signs this machine's endpoints anew. Their time shows a controller that the expiry
// does not come from its own clock; see view.Cache.Unready.
func (m *member) stateTimeIfExpired() {
	self, _ := m.view.Now().Log.Device(m.key.ID())
	stated, _ := m.view.Facts().Endpoints(self.ID)
	if self.Expired(time.Now()) && time.Since(stated.Time) > renewEvery {
		m.announceAgain()
	}
}

// renewClients stays well below the rate at which a controller takes a member's calls.
func (m *member) renewClients(ctx context.Context) {
	const perSecond = 5
	pace := rate.NewLimiter(perSecond, 1)
	for _, c := range m.now().Gateway.Clients {
		if !m.due(c.ID) || pace.Wait(ctx) != nil {
			continue
		}
		if err := m.renewRecord(ctx, clients.NodeKey(m.key, c.WireGuard)); err != nil && ctx.Err() == nil {
			m.log.Warn("a client's record was not renewed", "node", c.ID.Short(), "err", err)
			if fault.KindOf(err) == fault.Unavailable {
				return
			}
		}
	}
}

// due tells that a record is old enough to be renewed, and not too old.
func (m *member) due(id identity.NodeID) bool {
	d, ok := m.view.Now().Log.Device(id)
	return ok && !d.Revoked && !d.Final && !d.NotAfter.IsZero() && !time.Now().Before(d.RenewAt()) && !d.Expired(time.Now())
}

func (m *member) renewRecord(ctx context.Context, key identity.NodeKey) error {
	d, _ := m.view.Now().Log.Device(key.ID())
	here, err := d.SignStillHere(m.mesh, time.Now(), key)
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
