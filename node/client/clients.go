package client

import "warren/node/fault"

// RoleClient is the role that lists show for a stock WireGuard client. Its record has
// the role device.
const RoleClient = "client"

// NoSessions returns the error for an attempt to open a session on a stock WireGuard client.
func NoSessions(name string) error {
	return fault.New(fault.Denied, "%q is a WireGuard client: it does not run warren, so it has no sessions", name).
		Try(`an "ip" grant in the policy, to reach its own services`).Because("client").Says(fault.StockClient, name)
}
