// Package proposer lets a machine commit commands to the Raft log, and read the state that only
// controllers keep. A controller uses Cluster, which works through its own replica and the leader.
// Other machines use Remote, which calls any controller that responds. The leader also manages the
// cluster's replicas and voters here.
//
// Cluster and Remote share one interface and one set of errors. A refusal crosses the wire as a
// fault whose Reason names a sentinel error of package state, and is turned back into that
// sentinel, so callers need not know which of the two they use:
//
//	state.ErrUsed -> fault{denied, "used"} -> wire -> errors.Is(err, state.ErrUsed)
//
// Guarantees: a nil error means that the command is committed and on the disks of a majority. While
// no leader is known, a command is retried for up to Patience. An unknown outcome is reported as
// such, and never retried.
package proposer
