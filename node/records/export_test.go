package records

import "warren/consensus/trust"

// CheckRoles is for tests that need package hosttest, which imports this one.
var CheckRoles = checkRoles

// KeepsPollers is exported for the same reason.
var KeepsPollers = (*Machines).checkPollerCustomers

// In returns the rename as it is if log is the trust log afterwards.
func (r Rename) In(log *trust.Log) Rename {
	r.after = log
	return r
}
