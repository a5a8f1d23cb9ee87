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

// Renamed is the reason with which a controller names the name that a machine gets instead of
// one that another customer has.
const Renamed = "renamed"

// FreeName is the name under which a machine that asks for name can join. Where customers are
// boundaries and the name is taken outside the invite's customer, it is NAME-CODE. What is still
// taken gets a number.
func FreeName(log *trust.Log, inv invite.Invite, name string, boundaries bool) string {
	if boundaries && foreign(log, inv, name) {
		name = withCode(inv, name)
	}
	return log.FreeName(name, inv.Approval)
}

func withCode(inv invite.Invite, name string) string {
	if inv.Customer == "" {
		return name
	}
	return identity.Suffixed(name, "-"+identity.CustomerCode(inv.Customer))
}

// foreign tells that a name is taken, and not by a machine of the invite's customer.
func foreign(log *trust.Log, inv invite.Invite, name string) bool {
	holder, ok := log.DeviceByName(name)
	if !ok {
		holder, ok = log.FormerlyNamed(name)
	}
	return log.FreeName(name, inv.Approval) != name && (!ok || !identity.SameCustomer(holder.Customer, inv.Customer))
}

// madeFrom tells that FreeName may have given name for asked.
func madeFrom(name, asked string) bool {
	return name == asked || strings.HasPrefix(name, asked+"-") || len(name) >= identity.MaxName-1 // it was cut to fit
}

// checkName refuses a claim's name where it is taken, and says nothing of other customers. If the
// invite needs approval, a name that one of them has passes: the approver gives another.
func (s *Server) checkName(row state.InviteRow, claim invite.Claim) error {
	view := s.view()
	log := view.Log()
	inv := row.Invite
	if _, in := log.Device(claim.Node); !in && foreign(log, inv, claim.Name) && hasBoundaries(view) {
		own := withCode(inv, claim.Name)
		switch {
		case log.FreeName(own, inv.Approval) != own && !foreign(log, inv, own):
			claim.Name = own // the customer's own machine of that name
		case inv.Approval:
			return nil
		default:
			free := log.FreeName(own, false)
			return fault.New(fault.Conflict, "this machine can join as %s", free).Because(Renamed).Try("--name %s", free).Says(fault.NameHeld, claim.Name, free)
		}
	}
	if err := s.taken(row, claim); err != nil {
		return err
	}
	return s.held(row, claim)
}

func hasBoundaries(view state.View) bool {
	p, err := policy.Parse(view.Policy())
	return err == nil && p.HasBoundaries()
}
