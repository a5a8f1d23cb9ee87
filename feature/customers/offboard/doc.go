// Package offboard ends the work for a customer, for a group of machines, or of a technician.
//
// It does what an admin could do command by command, through the local API and with their key.
//
//	Preview --> Export --> (the caller saves it) --> End, End, End ...
//
// Each step lists what is left of its kind, and ends that. Nothing records which steps are
// done, so an offboarding that was interrupted goes on from any admin's machine. The customer's
// profile only says that it has begun, after which no export is made: it would lack what has
// been ended. It also has the time up to which controllers erase the customer's tickets.
//
// Other features add their steps, files and hand-overs through host.Offboarding.
//
// Controllers and the machines of admins are never revoked here. They are listed as left.
package offboard
