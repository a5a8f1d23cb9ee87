package hosts

import (
	"context"
	"net"

	"warren/gateway/wake"
	"warren/session"
)

// Waker is the session kind that wakes a host. It sends a single message on the session's stream:
// the MAC address that it woke, or six zeros if it does not know the host's address.
type Waker struct{ Neighbours *wake.Neighbours }

// Verb implements session.Kind.
func (Waker) Verb() string { return session.Wake }

// Serve implements session.Kind.
func (w Waker) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	mac := r.Host.MAC
	outcome := "its MAC address is not known"
	if mac == [6]byte{} {
		mac = w.Neighbours.MAC(r.Host.Address)
	}
	if mac != [6]byte{} {
		if err := wake.Send(r.Host.Address, mac); err != nil {
			return &session.EndError{Reason: err.Error(), Unavailable: true}
		}
		outcome = "sent a magic packet for " + net.HardwareAddr(mac[:]).String()
	}

	if r.Summary != nil {
		r.Summary(outcome)
	}
	return s.Send(ctx, mac[:])
}
