// Package rollout decides which machines of a job start next.
//
//	canary ──> pause ──> ring ──> pause ──> ... ──> the rest
//
// A ring is a number of machines, not a fixed set. It is filled with online machines, in the order
// of the roll-out. So a machine that is offline or refuses the job neither delays a ring nor counts
// as a canary. Once a machine has accepted the job, its ring waits for its result, even if the
// machine goes offline meanwhile.
//
// Decide keeps no state and reads no clock. A technician's node and a controller
// that has just become the leader come to the same decision from the same results.
package rollout
