// Package job defines the signed jobs with which technicians make machines do work, and the
// checks that each machine makes before it runs a job.
//
//	Draft ── Sign ──> Job ── Assign ──> Assignment ── Plan.Accept ──> Accepted
//	technician's node        technician's node          the machine itself
//	                         or a controller
//
// A job's manifest holds the hash of the work, and selects the targets in one of two ways. Either
// it has the root of a Merkle tree over a list of targets, or it has a scope of signed tags, sites
// and customers, which makes it a standing job. A listed machine receives only its own leaf of the
// tree. The inclusion proof has to fit the signed number of targets, so no more machines than that
// can run the job.
//
// A device without an agent can be a listed target too. Its leaf names the device and the only
// poller that may act on it. Every machine therefore counts the device when it decides whether the
// job needs a second signature, and the device is never mistaken for its poller. If there are
// thousands of such leaves they are stored compressed, which does not change the tree. A scope
// covers either machines or devices without an agent, never both.
//
// Runs are numbered by the wall-clock minute, which is the same in all zones and
// unique when clocks go back. The time zone database is embedded (450 kB), but the
// system's is preferred, since it is updated sooner.
//
// This package reads no clock and starts no program. Its sub-packages do the work: runner executes
// jobs on the target machine, rollout decides which machines start next, dispatch hands jobs out
// from controllers, and action has the built-in actions.
package job
