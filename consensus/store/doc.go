// Package store replicates the state that all machines agree on. It orders commands through Raft,
// writes them to disk before it acknowledges them, and applies them to consensus/state.
//
//	Propose ──> leader? ──> stamp time ──> raft.Apply ──> wal/ (fsync)
//	                                           │ committed
//	            Result <── state.Apply <───────┘
//	                            │ every SnapshotEvery commands
//	                            └──> snapshots/
//
// Open locks the directory, and Run takes part in the cluster until its context ends. A controller
// that is the only voter elects itself at once instead of waiting for a heartbeat that cannot come.
// With more voters the usual timeouts and pre-vote apply.
//
// Guarantees: a command that Propose acknowledged is on the disks of a majority, and survives
// kill -9 and power loss at any moment. Each error means one outcome:
//
//   - a typed error of package state: the command was rejected and nothing changed;
//   - NotLeaderError, ErrNoLeader or ErrStopped: the command was not started;
//   - ErrUnknownOutcome: the command may still take effect.
//
// A command of a kind that this version does not know stops the store with ErrHalted, at every
// start until the binary is upgraded. State is local and may lag. For a linearisable read, call
// Verify on the leader; or call Current on the leader and pass its result to Reach on a follower.
//
// The cluster grows online: AddReplica, then Promote, which makes the replica a voter once it has
// caught up. Remove takes a controller out. A leader that is removed, or whose Run ends, transfers
// the leadership first.
//
// The heartbeat is half a second, so electing a new leader takes about a second, and a controller
// that stalls for longer may lose the leadership. Every 10 to 20 s a snapshot is taken if there are
// 4,096 new commands; four times as many stay in the log. With rarer checks, a busy controller that
// keeps being killed would never take a snapshot, and would fall ever further behind.
//
// The package does not forward a follower's command to the leader (package node does), verify
// signatures (package state does), or choose the voters.
package store
