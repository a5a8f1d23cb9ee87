package fleet

import (
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// CrisisDocument is the kind of document whose body is a crisisv1.Declaration. A roster contains
// the document until it expires. The document's customer is a customer's code, or "*" for
// everybody.
const CrisisDocument = "crisis"

// InCrisis reports whether a crisis is in force for a customer, given by label or code. An empty
// customer stands for the devices that belong to no customer; only a crisis for everybody covers
// those.
func (r *Roster) InCrisis(customer string) bool {
	for _, d := range r.GetDocuments() {
		if d.GetKind() == CrisisDocument && CrisisCovers(d, customer) {
			return true
		}
	}
	return false
}

// CrisisCovers reports whether one crisis document applies to a customer, given as for InCrisis.
func CrisisCovers(crisis *fleetv1.Document, customer string) bool {
	return crisis.GetCustomer() == "*" || customer != "" && identity.SameCustomer(crisis.GetCustomer(), customer)
}
