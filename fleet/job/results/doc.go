// Package results is a controller's store of job results: the latest state of each run on each
// machine, with its clipped output.
//
//	machine's outbox ── Deliver ──┐
//	the leader ──────── Note ─────┼──> one file, appended to ──> Of, Read
//	other controllers ─ Run ──────┘    and an index in memory
//
// A machine sends its reports through a lane, which is an ordered queue in its outbox. A report
// replaces the earlier reports of the same run. A note by the leader replaces the state on which
// it was based, and is in turn replaced by the machine's next report. This order is the same on
// every controller, so they converge no matter what arrives first.
//
// Results are many and small, so they share one file: a file for each would cost an inode and a
// sync. Output stays on disk. The results of a direct job, which a technician's node hands out
// itself, are also keyed by its author. That keeps them apart from the results of stored jobs.
//
// Guarantees: an acknowledged result is on disk. A machine can change only its own results, and
// the results of devices for which a job names it as the poller. When the store is full, the
// machine that uses the most space loses its oldest output first, then its oldest results. The
// state of a job that is still in force is kept.
//
// This package makes no access checks; package dispatch does.
package results
