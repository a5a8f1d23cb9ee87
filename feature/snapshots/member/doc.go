// Package member provides the state of one machine that the other backup packages share: the signed
// documents that concern the machine, connections to other members, and the restic program.
//
//	controller ── Nudge ──> Member ── Sync(report) ──> every controller
//	                          ▲ └──────── documents ───────┘
//	                          └─ a copy on disk, for when no controller answers
//
// A member without documents sets no timer, and waits until a controller nudges it, which means
// asking it to sync. A member verifies every document before accepting it. It never accepts an
// older version of a document than it has already held, unless the controllers were restored from a
// backup.
package member
