package simdevice

import (
	"context"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/mesh/relay/relaytest"
	"warren/node/peertls"
)

// An idle device sends its home relay an echo at this interval, with a packet of this length.
const (
	echoEvery = 20 * time.Second
	echo      = "warren: do you carry packets?"
)

// waitAtRelays keeps the member at a relay, and tells a controller when that is another one.
func (m *member) waitAtRelays(ctx context.Context, relays []identity.NodeID) {
	home := relays[0]
	// A relay refuses a member until it has heard of its keys, which is no reason to move.
	retry.Pause(ctx, time.Second)
	m.keep(ctx, relays, func(ctx context.Context, id identity.NodeID) error {
		service := m.shared.place(id).Relay
		if service == nil {
			return errors.New("the controller has stated no relay")
		}
		done, err := m.shared.turn(ctx)
		if err != nil {
			return err
		}
		defer done()
		raw, err := m.dial(ctx, id)
		if err != nil {
			return err
		}
		defer raw.Close()
		defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
		relay, err := relaytest.Greet(raw, service.Certificate, m.tunnel.WireGuard, peertls.DialTimeout)
		done()
		if err != nil {
			return err
		}
		defer m.set(func() { m.waiting = identity.NodeID{} })
		for {
			if err := relay.Echo([]byte(echo), peertls.DialTimeout); err != nil {
				return err
			}
			if id != home && m.move(ctx, id) == nil {
				home = id
			}
			if id == home {
				m.set(func() { m.waiting = id })
			}
			if !retry.Pause(ctx, echoEvery) {
				return nil
			}
		}
	})
}

// move announces a new home to the controller that the member follows, or else to that home.
func (m *member) move(ctx context.Context, home identity.NodeID) error {
	if err := m.state(home); err != nil {
		return err
	}
	to := home
	req := &warrenv1.AnnounceRequest{}
	m.set(func() {
		req.Facts = []*warrenv1.Statement{m.keys, m.endpoints}
		if !m.following.IsZero() {
			to = m.following
		}
	})
	ctx, cancel := context.WithTimeout(ctx, peertls.DialTimeout)
	defer cancel()
	_, err := m.links.Member(to).Announce(ctx, req)
	return err
}
