package enrol

import (
	"strings"

	"warren/consensus/invite"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Machines' names are unique in a mesh, but a service provider's customers must not learn of each
// other's machines. So a joining machine whose name another customer uses is not told so; it gets
// its own customer's code as a suffix instead.
//
// log.FreeName returns a name unchanged if it is free, and otherwise numbers it. It is told whether
// the invite needs approval, since an admin's approval also frees the names of revoked machines.

// Renamed is the error reason with which a controller offers a joining machine another name,
// because a different customer has the requested name.
const Renamed = "renamed"

// FreeName returns the name under which a machine that asks for name can join. If the policy
// separates customers and the name is taken outside the invite's customer, it becomes NAME-CODE. A
// name that is still taken gets a number.
func FreeName(log *trust.Log, inv invite.Invite, name string, separatesCustomers bool) string {
	if separatesCustomers && isTakenOutsideCustomer(log, inv, name) {
		name = withCustomerCode(inv, name)
	}
	return log.FreeName(name, inv.Approval)
}

func withCustomerCode(inv invite.Invite, name string) string {
	if inv.Customer == "" {
		return name
	}
	return identity.Suffixed(name, "-"+identity.CustomerCode(inv.Customer))
}

// isTakenOutsideCustomer reports whether a name is taken, and not by a machine of the invite's
// customer.
func isTakenOutsideCustomer(log *trust.Log, inv invite.Invite, name string) bool {
	holder, ok := log.DeviceByName(name)
	if !ok {
		holder, ok = log.FormerlyNamed(name)
	}
	isTaken := log.FreeName(name, inv.Approval) != name
	return isTaken && (!ok || !identity.SameCustomer(holder.Customer, inv.Customer))
}

// isDerivedName reports whether FreeName may have returned name for the requested name.
func isDerivedName(name, requested string) bool {
	return name == requested || strings.HasPrefix(name, requested+"-") || len(name) >= identity.MaxName-1 // a long name may have been truncated
}

// checkName refuses a join request whose name is taken, without revealing anything about other
// customers. If the invite needs approval, a name that another customer has is accepted, because
// the approver assigns a different name.
func (s *Server) checkName(row state.InviteRow, claim invite.Claim) error {
	view := s.stateSnapshot()
	log := view.Log()
	inv := row.Invite

	if _, isMember := log.Device(claim.Node); !isMember && isTakenOutsideCustomer(log, inv, claim.Name) && policySeparatesCustomers(view) {
		suffixed := withCustomerCode(inv, claim.Name)
		switch {
		case log.FreeName(suffixed, inv.Approval) != suffixed && !isTakenOutsideCustomer(log, inv, suffixed):
			claim.Name = suffixed // report the clash with the customer's own machine
		case inv.Approval:
			return nil
		default:
			free := log.FreeName(suffixed, inv.Approval)
			return fault.New(fault.Conflict, "this machine can join as %s", free).Because(Renamed).Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
		}
	}

	if err := s.checkNameNotTaken(row, claim); err != nil {
		return err
	}
	return s.checkNameNotReserved(row, claim)
}

func policySeparatesCustomers(view state.View) bool {
	p, err := policy.Parse(view.Policy())
	return err == nil && p.HasBoundaries()
}
