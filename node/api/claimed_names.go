package api

import (
	"cmp"

	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/enrol"
)

// nameFor is what a waiting machine is called if a technician approves it on top of log. A name that
// is taken gives way to a free one in a mesh with customers, and for installer links. Older programs
// would refuse that. A manager's names end in the customer's code.
func (m *Member) nameFor(log *trust.Log, w waiting, who trust.Technician) string {
	boundaries := m.View.Now().Policy.HasBoundaries()
	_, in := log.Device(w.claim.Node)
	if mandate, ok := who.Mandate(w.invite.Customer); ok && (!in || mandate.CheckName(w.claim.Name) != nil) {
		if name := log.FreeManagedName(w.claim.Name, mandate); w.checkMandate(who, name) == nil {
			return name
		}
	}
	if in || w.claim.Format() < command.CustomersSince || !boundaries && !w.invite.Lasting {
		return w.claim.Name
	}
	return enrol.FreeName(log, w.invite, w.claim.Name, boundaries)
}

// unusedName is nameFor, or another name where a source has that one.
func (m *Member) unusedName(log *trust.Log, w waiting, who trust.Technician, isSource func(string) bool) string {
	name := m.nameFor(log, w, who)
	if !m.View.Now().Policy.HasBoundaries() || !isSource(name) {
		return name
	}
	if mandate, ok := who.Mandate(w.invite.Customer); ok {
		return log.FreeManagedName(w.claim.Name+"-2", mandate)
	}
	return log.FreeName(identity.Suffixed(name, "-"+cmp.Or(identity.CustomerCode(w.invite.Customer), "2")), true)
}
