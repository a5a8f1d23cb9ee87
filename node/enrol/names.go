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

// Renamed is the error reason with which a controller offers a joining machine another name,
// because a different customer has the requested name.
const Renamed = "renamed"

// FreeName returns the name under which a machine that asks for name can join. If customers are
// access boundaries and the name is taken outside the invite's customer, it becomes NAME-CODE. A
// name that is still taken gets a number.
func FreeName(log *trust.Log, inv invite.Invite, name string, boundaries bool) string {
	if boundaries && isTakenOutsideCustomer(log, inv, name) {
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
	return log.FreeName(name, inv.Approval) != name && (!ok || !identity.SameCustomer(holder.Customer, inv.Customer))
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

	if _, isMember := log.Device(claim.Node); !isMember && isTakenOutsideCustomer(log, inv, claim.Name) && hasBoundaries(view) {
		suffixed := withCustomerCode(inv, claim.Name)
		switch {
		case log.FreeName(suffixed, inv.Approval) != suffixed && !isTakenOutsideCustomer(log, inv, suffixed):
			claim.Name = suffixed // report the clash with the customer's own machine
		case inv.Approval:
			return nil
		default:
			free := log.FreeName(suffixed, false)
			return fault.New(fault.Conflict, "this machine can join as %s", free).Because(Renamed).Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
		}
	}

	if err := s.checkNameNotTaken(row, claim); err != nil {
		return err
	}
	return s.checkNameNotReserved(row, claim)
}

func hasBoundaries(view state.View) bool {
	p, err := policy.Parse(view.Policy())
	return err == nil && p.HasBoundaries()
}
