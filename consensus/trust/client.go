package trust

import (
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Client marks a device as a stock WireGuard client: a phone or router that does not run warren,
// and reaches the mesh through a gateway.
type Client struct {
	// Gateway is the machine at which the client's tunnel ends. It was a gateway when the client
	// was added.
	Gateway   identity.NodeID
	WireGuard [32]byte // the client's public key
	// Expires is zero if the client never expires.
	Expires time.Time
}

// registerClient checks a record that makes d a client or changes its expiry, and returns the
// client. It reserves the WireGuard key of a new client.
func (l logAt) registerClient(d Device, m *warrenv1.ClientRecord) (*Client, error) {
	c := &Client{Expires: timeFromUnix(m.GetExpires())}
	copy(c.Gateway[:], m.GetGateway())
	copy(c.WireGuard[:], m.GetWireguard())

	gateway, live := l.findMember(c.Gateway[:])
	switch {
	case len(m.GetGateway()) != len(c.Gateway) || len(m.GetWireguard()) != len(c.WireGuard) || c.WireGuard == [32]byte{}:
		return nil, fmt.Errorf("%w: client %s lacks a gateway or a WireGuard key", ErrInvalid, d.Name)
	case !validPeriod(0, m.GetExpires()):
		return nil, fmt.Errorf("%w: client %s expires at %d", ErrInvalid, d.Name, m.GetExpires())
	case d.Client != nil && (d.Client.Gateway != c.Gateway || d.Client.WireGuard != c.WireGuard):
		return nil, fmt.Errorf("%w: the gateway and key of client %s cannot be changed", ErrInvalid, d.Name)
	case d.Client != nil: // already a client, so only the expiry changes
		return c, nil
	case !slices.Equal(d.Roles, []string{RoleDevice}) || l.anyTechnician(func(t Technician) bool { return t.Node == d.ID }):
		return nil, fmt.Errorf("%w: %s has another role, so it cannot be a WireGuard client", ErrInvalid, d.Name)
	case !live || !l.applyChanges(gateway).IsGateway():
		return nil, fmt.Errorf("%w: machine %s is not a gateway", ErrInvalid, c.Gateway.Short())
	case l.changes.clientKeys.has(c.WireGuard[:]):
		return nil, fmt.Errorf("%w: the WireGuard key of client %s", ErrDuplicate, d.Name)
	}

	l.changes.clientKeys = l.changes.clientKeys.with(c.WireGuard[:], struct{}{})
	return c, nil
}
