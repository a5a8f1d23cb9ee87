package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// UnknownDate is the kind of a fleetv1.Deadline whose date cannot be worked out.
const UnknownDate = "unknown"

// AffectedOperations returns the business operations that depend on an alert's device or machines,
// each once. It leaves out the operations of customers for which isVisible is false. It names at
// most ten; a final entry without a name means that there are more.
func AffectedOperations(a *fleetv1.Alert, isVisible func(customer string) bool) (out []*fleetv1.AffectedOperation) {
	const maxNamed = 10
	hasMore := false
	add := func(operations []*fleetv1.AffectedOperation) {
		for _, op := range operations {
			isSame := func(o *fleetv1.AffectedOperation) bool {
				return o.GetName() == op.GetName() && o.GetCustomer() == op.GetCustomer()
			}
			switch {
			// Skip an operation that is hidden or is listed already.
			case !isVisible(op.GetCustomer()) || slices.ContainsFunc(out, isSame):
			// An entry without a name means that its own list was cut short.
			case op.GetName() == "" || len(out) == maxNamed:
				hasMore = true
			default:
				out = append(out, op)
			}
		}
	}

	add(a.GetOperations())
	for _, m := range a.GetMachines() {
		add(m.GetOperations())
	}

	if hasMore {
		out = append(out, &fleetv1.AffectedOperation{})
	}
	return out
}
