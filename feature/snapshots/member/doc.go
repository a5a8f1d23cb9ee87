// Package member is what every part of backups needs of its machine: the signed documents that
// concern it, the way to other members, and restic.
//
//	controller ── Nudge ──> Member ── Sync(report) ──> every controller
//	                          ▲ └──────── documents ───────┘
//	                          └─ a copy on disk, for when no controller answers
//
// A member that holds no document asks nobody and has no timer. It takes documents only after
// verifying them, and never an older version of one that it has held.
package member
