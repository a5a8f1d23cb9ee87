// Package results is a controller's store of what became of jobs: the latest state of
// each run on each machine, with its clipped output.
//
//	machine's outbox ── Deliver ──┐
//	the leader ──────── Note ─────┼──> one file, appended to ──> Of, Read
//	other controllers ─ Run ──────┘    and an index in memory
//
// A report replaces those before it in the machine's lane. The leader's note replaces
// the state that it has seen, and gives way to the machine's next report. That order
// is the same on every controller, so they converge whatever arrives first.
//
// Results are many and small, so a file for each would cost an inode and a sync each.
// Output stays on disk. A direct job's results are also keyed by its author, which
// keeps them apart from a stored job's.
//
// Promises: what was acknowledged is on disk. A machine changes only its own results,
// which include those of the devices that a job names it the poller of.
// When the store is full, the machine that takes the most room loses its oldest output
// first, then its oldest results; the state of a job that is still in force stays.
//
// It does not know who may read what: package dispatch does.
package results
