// Package command defines the commands that a controller may put into the Raft log, and their
// encoding.
//
// A command is an intent, named in the past tense. Its envelope has the Kind, the version of the
// kind's body and the leader's timestamp. The body is a protobuf message.
//
//	Propose ──New──> Command ──leader: At(now)──> Encode ──> Raft log
//	                                                            │
//	              state.Apply <── Command <── Decode <──────────┘
//
// Guarantees: bytes that decoded once decode for ever (testdata holds golden bytes of every kind
// and version). Encoding is deterministic. Decode reads at most MaxSize bytes. A kind, a version or
// a field that this binary does not know causes ErrUnknownKind and is never skipped, because a
// controller that guessed would diverge from the others.
//
// The package reads no clock, and leaves the checks of signatures and rules to package state.
package command
