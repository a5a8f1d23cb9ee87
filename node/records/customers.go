package records

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Any gateway of a site may serve its routes and hosts from its own LAN, so all belong to
// one customer. That is checked before signing, and is no rule of the trust log: logs with
// sites that break it still verify.

// checkCustomers refuses changes that bring gateways of different customers together.
// Those that share a site already may keep or lose their customers, and may get one as
// long as no other has a different one.
func checkCustomers(before, after *trust.Log, changes []*warrenv1.MemberChange) error {
	siteOf := func(d trust.Device) string {
		if !d.IsGateway() {
			return ""
		}
		return trust.SiteLabel(d.Site)
	}
	for _, c := range changes {
		was, _ := before.Device(identity.NodeID(c.GetNode()))
		is, _ := after.Device(was.ID)
		if is.Revoked {
			continue
		}
		for _, other := range after.Gateways(siteOf(is)) {
			otherWas, _ := before.Device(other.ID)
			together := siteOf(was) != "" && siteOf(was) == siteOf(otherWas)
			switch {
			case is.Customer == other.Customer:
			case !together:
				return mixedSite(is.Name, is.Customer, other).Try("another --site, or --customer %q if %s is in that LAN", other.Customer, is.Name)
			case is.Customer != was.Customer && is.Customer != "" && other.Customer != "":
				return mixedSite(is.Name, is.Customer, other).Try("one warren device set for all gateways of the site, or another --site")
			}
		}
	}
	return nil
}

// CheckNewGateway refuses to let a machine join as a gateway of another customer's site.
func CheckNewGateway(log *trust.Log, name string, inv invite.Invite) error {
	if inv.Role != invite.RoleGateway {
		return nil
	}
	for _, other := range log.Gateways(trust.SiteLabel(inv.Site)) {
		if other.Customer != inv.Customer {
			return mixedSite(name, inv.Customer, other).Try("an invite with another --site, or with --customer %q if the machine is in that LAN", other.Customer)
		}
	}
	return nil
}

func mixedSite(name, customer string, other trust.Device) *fault.Error {
	owner := func(customer string) string {
		if customer == "" {
			return "no customer"
		}
		return fmt.Sprintf("customer %q", customer)
	}
	return fault.New(fault.Conflict, "the gateways of site %q must belong to one customer, since each can take over its LAN, but %s belongs to %s and %s would belong to %s",
		other.Site, other.Name, owner(other.Customer), name, owner(customer)).Because("other-customer")
}
