// Package audit is the mesh's audit log: what was done, by whom, on what, with
// before and after, in one order and under one Merkle root.
//
// Controllers derive the records from the commands that Raft orders, so all of
// them compute the same bytes and the same root (RFC 6962, by
// golang.org/x/mod/sumdb/tlog). Sessions come from the devices: each keeps a
// chain of signed notes, and a record of a session carries the note itself.
//
//	command ──> state.Apply ──> Record ──> Log.Append ──> size, root
//	                                                        │ signed each minute
//	device ──> Note 1 <─ Note 2 <─ Note 3                   v and after changes
//	             (chain, own key)                       Checkpoint ──> every member
//	                                                        │
//	member: Witness.Hear ──> same size, other root?  contradiction
//	                    └──> newer: Settle(proof) ──> one line of checkpoints
//
// Controllers order changes but cannot grant access; this log shows that they do not rewrite
// history either. Every member is a Witness, and keeps the checkpoints that it has compared. A
// controller that drops, alters or reorders a record contradicts a checkpoint that some controller
// has signed, or a note that a device has signed. Verify compares a whole log with a machine's own
// checkpoints and trust log, and reports which record is wrong.
//
// Guarantees: Encode is canonical and its bytes never change; Decode accepts no other encoding. A
// Log is a value: earlier copies stay unchanged while it grows. All input from other machines is
// bounded in size. The package reads no clock, does no I/O and starts no goroutine.
//
// A Log does not grow without limit. It holds the newest KeepRecords records, retains older ones
// for a year unless they are routine, and Shorten replaces old hashes by the roots of their
// subtrees.
//
// The package neither decides who may read the log nor sends anything over the network.
package audit
