package api

import (
	"cmp"

	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/enrol"
)

// nameFor returns the name that a waiting machine gets if approvedBy adds it to log. A name that
// is taken is replaced by a free one in a mesh with customers, and for installer (lasting) links,
// unless the machine runs an older version that would refuse another name. If a customer's manager
// approves the machine, its name ends in the customer's code.
func (m *Member) nameFor(log *trust.Log, p pendingClaim, approvedBy trust.Technician) string {
	hasCustomers := m.View.Now().Policy.HasBoundaries()
	_, isMember := log.Device(p.claim.Node)
	if mandate, ok := approvedBy.Mandate(p.invite.Customer); ok && (!isMember || mandate.CheckName(p.claim.Name) != nil) {
		if name := log.FreeManagedName(p.claim.Name, mandate); p.checkMandate(approvedBy, name) == nil {
			return name
		}
	}

	mayRename := hasCustomers || p.invite.Lasting
	if isMember || p.claim.Format() < command.CustomersSince || !mayRename {
		return p.claim.Name
	}
	return enrol.FreeName(log, p.invite, p.claim.Name, hasCustomers)
}

// unusedName is like nameFor, but in a mesh with customers also avoids the names of agentless
// sources.
func (m *Member) unusedName(log *trust.Log, p pendingClaim, approvedBy trust.Technician, isSource func(string) bool) string {
	name := m.nameFor(log, p, approvedBy)
	if !m.View.Now().Policy.HasBoundaries() || !isSource(name) {
		return name
	}

	if mandate, ok := approvedBy.Mandate(p.invite.Customer); ok {
		return log.FreeManagedName(p.claim.Name+"-2", mandate)
	}
	return log.FreeName(identity.Suffixed(name, "-"+cmp.Or(identity.CustomerCode(p.invite.Customer), "2")), true)
}
