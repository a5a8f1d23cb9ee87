// Package member gives the other packages of backups what they all need from the machine that they
// run on: the signed documents that concern it, connections to other members, and the restic program.
//
//	controller ── Nudge ──> Member ── Sync(report) ──> every controller
//	                          ▲ └──────── documents ───────┘
//	                          └─ a copy on disk, for when no controller answers
//
// A member without documents sets no timer, and waits until a controller nudges it. A member verifies
// every document before it accepts it. It never accepts an older version of a document that it has
// held, unless the controllers were restored from a backup.
package member
