package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// UnknownDate is the kind of a fleetv1.Deadline that cannot be worked out.
const UnknownDate = "unknown"

// Operations returns those that an alert's device or machines affect, each once. shown tells
// whose may be named.
func Operations(a *fleetv1.Alert, shown func(customer string) bool) (out []*fleetv1.AffectedOperation) {
	const most = 10
	others := false
	add := func(all []*fleetv1.AffectedOperation) {
		for _, op := range all {
			same := func(o *fleetv1.AffectedOperation) bool {
				return o.GetName() == op.GetName() && o.GetCustomer() == op.GetCustomer()
			}
			switch {
			case !shown(op.GetCustomer()) || slices.ContainsFunc(out, same):
			case op.GetName() == "" || len(out) == most:
				others = true
			default:
				out = append(out, op)
			}
		}
	}
	add(a.GetOperations())
	for _, m := range a.GetMachines() {
		add(m.GetOperations())
	}
	if others {
		out = append(out, &fleetv1.AffectedOperation{})
	}
	return out
}
