// Package state is the replicated state machine: the data that a controller derives from the
// commands of the Raft log, and the only way in which that data changes.
//
// A State holds the trust log, the policy's text, the invites with the claims on them, and the
// audit log, in one in-memory database. Apply takes one command, checks the rules and the
// signatures again, and applies the command completely or not at all:
//
//	command ──> Apply ──> rules ──> trust.Append / invite.OpenClaim ──> commit
//	                        └── refused: a typed error, nothing changed
//
// Everything that grants a right is signed by people and machines, and checked here on every
// controller. Apply itself grants nothing. It adds only the order, the revision, and the binding of
// each use of an invite to one machine.
//
// Guarantees: Apply is deterministic and total. It reads no clock (the command carries the leader's
// time), never panics, and produces the same state on every controller from the same commands. A
// View is immutable and consistent. Every list that others can make grow is bounded. A snapshot
// carries a format number, and is verified as untrusted input when it is restored.
//
// Restoring checks four signatures for each machine, which takes 3.6 s for 10,000
// machines on one core at each start. A snapshot of format 1 has no audit log, so the
// log begins with the next command. An invite is accepted up to ten minutes before it
// begins, in case the leader's clock is behind, but never after its end.
//
// The package does not parse policies (it compares hashes; the node parses), compare a claim's
// nonce, or decide who may submit a command. It does no I/O and starts no goroutine.
package state
