package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// moveAfter is the first move of a machine after a time in Unix milliseconds, or nil.
func moveAfter(m *fleetv1.Machine, at int64) *fleetv1.CustomerMove {
	for _, move := range m.GetMoves() {
		if at < move.GetTime() {
			return move
		}
	}
	return nil
}

// CustomerAt is the label of the customer that a machine had at a time in Unix milliseconds.
func CustomerAt(m *fleetv1.Machine, at int64) string {
	if move := moveAfter(m, at); move != nil {
		return move.GetFrom()
	}
	return m.GetCustomer()
}

// HidesPast tells that at a time in Unix milliseconds a machine still belonged to an earlier
// customer, whom the technician may not be shown. What it reported then stays with that customer.
func (s Scope) HidesPast(m *fleetv1.Machine, at int64) bool {
	move := moveAfter(m, at)
	return move != nil && s.hidesFormer(m, move)
}

// HidesPastSince reports whether HidesPast holds for any time from the given one on.
func (s Scope) HidesPastSince(m *fleetv1.Machine, from int64) bool {
	return slices.ContainsFunc(m.GetMoves(), func(move *fleetv1.CustomerMove) bool {
		return from < move.GetTime() && s.hidesFormer(m, move)
	})
}

// hidesFormer hides no customer from the scopes of warren's own programs, which have no name.
func (s Scope) hidesFormer(m *fleetv1.Machine, move *fleetv1.CustomerMove) bool {
	wasAnothers := move.GetFrom() != "" && !identity.SameCustomer(move.GetFrom(), m.GetCustomer())
	return s.PresentCustomer && wasAnothers || s.Name != "" && !s.HasCustomer(move.GetFrom())
}
