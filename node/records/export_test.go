package records

// CheckRoles is for tests that need package hosttest, which imports this one.
var CheckRoles = checkRoles

// KeepsPollers is exported for the same reason.
var KeepsPollers = (*Machines).checkPollerCustomers
