// Package consensus covers the state that all machines agree on: who belongs to the mesh, who may
// sign what, the policy, and which invites are used up.
//
// People and machines sign changes; controllers only put them in order. A change counts only with
// valid signatures, and every machine verifies them for itself. The subpackages are:
//
//	policy    what the policy's text means              pure
//	invite    links, invites, claims, phrases           pure
//	trust     the signed, hash-chained log              pure
//	document  signed rules, receivers and the like      pure
//	command   the commands, as bytes in the Raft log    pure
//	state     the replicated state, and Apply(command)  pure
//	audit     the log of what was done                  pure
//	archive   the format of backup files                pure
//	store     Raft: order, disk, snapshots, leader      the only I/O
//
// Only controllers run store. Other machines receive updates from a controller or a peer, and
// verify them with the packages trust and policy alone.
//
// Guarantees: state.Apply has the same result on every controller, and store acknowledges nothing
// that a crash could undo. The subsystem does not know how packets travel, who is online, or what
// a session is.
package consensus
