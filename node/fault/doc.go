// Package fault turns errors into what people and scripts see: a kind, a
// message and a hint.
//
// Subsystems return plain Go errors. When node or cmd knows what an error means to the user, it
// turns the error into a fault. Errors that wrap the fault later keep its kind and its hint:
//
//	plain error ──> fault.New(kind, "what happened: %w", err).Try("what to do")
//	                  │
//	     Wire ────────┤  Connect code + message + detail {kind, hint, reason, id, said}
//	     FromWire <───┤  the same fault, on the other side of the API
//	                  │
//	     Format ──────┼──> warren: what happened; try: what to do
//	     ExitCode ────┘──> 1 to 6
//
// Exit codes: internal 1, invalid 2, denied 3, not found 4, conflict 5, unavailable 6. An error
// without a kind is internal, except that connection errors, timeouts and cancellations are
// unavailable. The libraries' messages for those, and for changes of Raft's leader, are rewritten
// in plain words (plain.go).
//
// A fault crosses the API as an error detail, which unlike a header reaches unary and
// streaming callers alike. Conflict is sent as failed_precondition, and already_exists
// and aborted are read as conflict. Unimplemented is read as unavailable: another node
// may know the call.
//
// Guarantees: every function is pure, accepts nil and never panics. Format returns one line without
// control characters, whatever a remote machine wrote into the error. The package does not log, and
// it leaves it to the API to decide how much of an internal error an untrusted caller may read.
package fault
