// Package offboard removes a customer, a group of machines or a technician from the mesh, together
// with the things that belong to them. It also moves the name, tags and jobs of a machine to the
// machine that replaces it.
//
// It does only what an admin could do command by command, and signs with that admin's key. It works
// through the local services in Needs, and through the node's documents and records.
//
//	Preview --> Export --> (the caller saves it) --> End, End, End ...
//
// Each step makes a plan of the customer's remaining things of one kind, such as jobs, and each
// call of End carries out one such plan. Nothing records which steps are done, so an interrupted
// offboarding can be continued from any admin's machine.
//
// The customer's profile records only that the offboarding has begun. From then on no export is
// made, since it would lack the things that have been removed. The profile also holds the time up
// to which controllers erase the customer's tickets.
//
// Other features add their steps, files and hand-overs through host.Offboarding.
//
// Controllers and the machines of admins are never revoked here. They are listed as kept.
package offboard
