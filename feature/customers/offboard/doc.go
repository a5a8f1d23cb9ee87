// Package offboard ends the work for a customer, for a group of machines, or of a technician. It also
// hands what a machine had over to the machine that replaces it.
//
// It does what an admin could do command by command, with that admin's key: through the local
// services in Needs, and through the kernel's documents and records.
//
//	Preview --> Export --> (the caller saves it) --> End, End, End ...
//
// Each step makes a plan of what the customer still has of one kind, and End carries out that plan.
// Nothing records which steps are done, so an offboarding that was interrupted goes on from any
// admin's machine. The customer's profile says only that the offboarding has begun. From then on
// no export is made, since it would lack what has been ended. The profile also has the time up
// to which controllers erase the customer's tickets.
//
// Other features add their steps, files and hand-overs through host.Offboarding.
//
// Controllers and the machines of admins are never revoked here. They are listed as kept.
package offboard
