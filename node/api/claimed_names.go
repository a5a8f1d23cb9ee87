package api

import (
	"cmp"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/enrol"
)

// nameFor returns the name that a machine waiting to join gets if approvedBy adds it to log. It
// does not get the name of somebody else who has grants.
func (m *Member) nameFor(log *trust.Log, p pendingClaim, approvedBy trust.Technician) string {
	name := m.freeNameFor(log, p, approvedBy)
	t, _ := log.TechnicianByName(name)
	isTemporary := !t.NotAfter.IsZero() // checkInheritedGrants refuses such a name
	if name == p.replaces || isTemporary {
		return name
	}
	return enrol.NameWithoutGrants(log, m.View.Now().Policy, name)
}

// freeNameFor returns the name that a machine has asked for, with two exceptions.
func (m *Member) freeNameFor(log *trust.Log, p pendingClaim, approvedBy trust.Technician) string {
	hasCustomers := m.View.Now().Policy.HasBoundaries()
	_, isMember := log.Device(p.claim.Node)

	// A manager, whose mandate covers one customer, may only give names that end in that customer's
	// code. A member that awaits confirmation keeps its name if it has that form.
	if mandate, ok := approvedBy.Mandate(p.invite.Customer); ok && (!isMember || mandate.CheckName(p.claim.Name) != nil) {
		if name := log.FreeManagedName(p.claim.Name, mandate); p.checkMandate(approvedBy, name) == nil {
			return name
		}
	}

	// A taken name is replaced by a free one in a mesh with customers, and for installers'
	// (lasting) links.
	mayRename := hasCustomers || p.invite.Lasting
	if isMember || !mayRename {
		return p.claim.Name
	}
	return enrol.FreeName(log, p.invite, p.claim.Name, hasCustomers)
}

// unusedName returns the name from nameFor, or a variant with a suffix if the mesh has customers
// and a source (a device or account that is polled without an agent) has that name.
func (m *Member) unusedName(log *trust.Log, p pendingClaim, approvedBy trust.Technician, isSource func(string) bool) string {
	name := m.nameFor(log, p, approvedBy)
	hasCustomers := m.View.Now().Policy.HasBoundaries()
	if !hasCustomers || !isSource(name) {
		return name
	}

	if mandate, ok := approvedBy.Mandate(p.invite.Customer); ok {
		return log.FreeManagedName(p.claim.Name+"-2", mandate)
	}
	const reuseRevokedNames = true
	return log.FreeName(identity.Suffixed(name, "-"+cmp.Or(identity.CustomerCode(p.invite.Customer), "2")), reuseRevokedNames)
}
