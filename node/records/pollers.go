package records

import (
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A source is something without an agent that warren monitors, such as a switch or a cloud account.
// A poller is a member that queries it. A source is delegated if it was added not by an admin, but
// by a manager: a technician who is in charge of one customer.

// Pollers returns the members that may poll a source: the members that the source names, or the
// gateways of its site if it names none. Members that CanPoll refuses are left out. Technicians,
// controllers and pollers all decide by this function.
func Pollers(s *agentlessv1.Source, log trust.Records) []trust.Device {
	var pollers []trust.Device
	for _, text := range s.GetPollers() {
		id, _ := identity.ParseNodeID(text) // no device has the zero ID
		if d, ok := log.Device(id); ok {
			pollers = append(pollers, d)
		}
	}
	if len(s.GetPollers()) == 0 && s.GetSite() != "" {
		pollers = slices.Clone(log.Gateways(trust.SiteLabel(s.GetSite())))
	}

	return slices.DeleteFunc(pollers, func(d trust.Device) bool {
		return !CanPoll(d) || (s.GetDelegated() && !IsOwnPoller(d, s.GetCustomer()))
	})
}

// IsOwnPoller reports whether a member may poll the delegated sources of a customer, which its
// managers add. Through any other machine, the managers could probe the provider's network.
func IsOwnPoller(d trust.Device, customer string) bool {
	return identity.SameCustomer(d.Customer, customer) && (d.Role() == trust.RoleDevice || d.Role() == trust.RoleGateway)
}

// CanPoll reports whether the record of a member allows it to be a poller. Revoked and removed
// members, stock WireGuard clients and privately owned machines never poll. Nor does a machine that
// joined by a long-lived invite link, until somebody confirms it.
func CanPoll(d trust.Device) bool {
	isActive := !d.Gone() && !d.Unconfirmed
	isStockClient := d.Client != nil
	return isActive && !isStockClient && d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD
}

// PollerFitsCustomer reports whether a poller that belongs to pollerCustomer may hold the secrets
// and readings of a source. A poller without a customer is the provider's own, and serves all.
func PollerFitsCustomer(pollerCustomer string, s *agentlessv1.Source) bool {
	return pollerCustomer == "" || identity.SameCustomer(pollerCustomer, s.GetCustomer())
}
