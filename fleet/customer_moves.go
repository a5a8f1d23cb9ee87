package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// firstMoveAfter returns a machine's first change of customer after the time at, in Unix
// milliseconds. It returns nil if there is none.
func firstMoveAfter(m *fleetv1.Machine, at int64) *fleetv1.CustomerMove {
	for _, move := range m.GetMoves() {
		if at < move.GetTime() {
			return move
		}
	}
	return nil
}

// CustomerAt returns the label of the customer that a machine belonged to at the given time, in
// Unix milliseconds.
func CustomerAt(m *fleetv1.Machine, at int64) string {
	if move := firstMoveAfter(m, at); move != nil {
		return move.GetFrom()
	}
	return m.GetCustomer()
}

// HidesPast reports whether the data that a machine reported at the given time, in Unix
// milliseconds, is hidden from this scope. Such data stays with the customer that the machine
// belonged to then, so it is hidden if that former customer is.
func (s Scope) HidesPast(m *fleetv1.Machine, at int64) bool {
	move := firstMoveAfter(m, at)
	return move != nil && s.hidesFormerCustomer(m, move)
}

// HidesPastSince reports whether HidesPast is true for any time at or after from.
func (s Scope) HidesPastSince(m *fleetv1.Machine, from int64) bool {
	return slices.ContainsFunc(m.GetMoves(), func(move *fleetv1.CustomerMove) bool {
		return from < move.GetTime() && s.hidesFormerCustomer(m, move)
	})
}

// hidesFormerCustomer reports whether the scope hides the customer that m belonged to before move.
// Unless PresentCustomer is set, nothing is hidden from warren's own programs, whose scopes have no
// name.
func (s Scope) hidesFormerCustomer(m *fleetv1.Machine, move *fleetv1.CustomerMove) bool {
	hadOtherCustomer := move.GetFrom() != "" && !identity.SameCustomer(move.GetFrom(), m.GetCustomer())
	return s.PresentCustomer && hadOtherCustomer || s.Name != "" && !s.HasCustomer(move.GetFrom())
}
