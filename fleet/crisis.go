package fleet

import (
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// CrisisDocument is a crisisv1.Declaration. A roster has it until it expires. Its customer is
// a code, or "*" for everybody.
const CrisisDocument = "crisis"

// InCrisis reports whether a crisis is in force for the customer with that label or code, which is
// empty for what belongs to no customer. A crisis for everybody covers them all.
func (r *Roster) InCrisis(customer string) bool {
	for _, d := range r.GetDocuments() {
		if d.GetKind() == CrisisDocument && CrisisCovers(d, customer) {
			return true
		}
	}
	return false
}

// CrisisCovers is InCrisis for one crisis.
func CrisisCovers(crisis *fleetv1.Document, customer string) bool {
	return crisis.GetCustomer() == "*" || customer != "" && identity.SameCustomer(crisis.GetCustomer(), customer)
}
