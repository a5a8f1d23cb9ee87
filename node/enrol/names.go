package enrol

import (
	"strconv"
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
// because a different customer or a technician has the requested name.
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

// NameWithoutGrants returns name, unless that is a technician's name to which the policy grants
// something. A machine of that name would get those grants once the technician is revoked, so it
// becomes NAME-2 or the next name that is free and has no grants.
func NameWithoutGrants(log *trust.Log, p *policy.Policy, name string) string {
	if _, isTechnician := log.TechnicianByName(name); !isTechnician || !p.Names(name) {
		return name
	}

	const folding = false
	for n := 2; ; n++ {
		candidate := identity.Suffixed(name, "-"+strconv.Itoa(n))
		if !p.Names(candidate) && log.FreeName(candidate, folding) == candidate {
			return candidate
		}
	}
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
	if err := checkNameHasNoGrants(view, inv, claim); err != nil {
		return err
	}
	return s.checkNameNotReserved(row, claim)
}

// checkNameHasNoGrants offers another name to a machine that would join without approval under a
// technician's name; see NameWithoutGrants. With approval, the approver gives it that other name.
func checkNameHasNoGrants(view state.View, inv invite.Invite, claim invite.Claim) error {
	log := view.Log()
	_, isMember := log.Device(claim.Node)
	_, isTechnicianName := log.TechnicianByName(claim.Name)
	if inv.Approval || isMember || !isTechnicianName {
		return nil
	}

	p, _ := policy.Parse(view.Policy()) // a policy that cannot be read grants nothing
	if free := NameWithoutGrants(log, p, claim.Name); free != claim.Name {
		return fault.New(fault.Conflict, "this machine can join as %s", free).Because(Renamed).Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
	}
	return nil
}

func policySeparatesCustomers(view state.View) bool {
	p, err := policy.Parse(view.Policy())
	return err == nil && p.HasBoundaries()
}
