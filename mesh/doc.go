// Package mesh is the contract of the subsystem that moves packets. It defines the configuration
// that a machine needs to take part in the overlay, and stores the statements that machines publish
// about themselves.
//
// Config is the part of a node's Plan that concerns packets: this machine's identity, its peers,
// and the packets that may enter. It is computed from the state that all machines agree on, and
// passed to mesh/engine, which converges to it.
//
// Directory holds each machine's WireGuard and disco (path discovery) keys and the addresses at
// which it can be reached. These need no agreement, because each machine vouches for its own in
// statements signed by its node key.
//
//	trust log, policy -> node/plan -> Config -> mesh/engine
//	statements (controllers, gossip, disk) -> Directory -> node/plan
//
// Pong, PathKind and Forwarder are types that mesh/engine exchanges with its callers. They are
// declared here so that the callers need not import mesh/engine, which is slow to compile.
//
// Guarantees: a Config is not changed once it has been handed over. A Directory keeps at most two
// statements for each member, of at most MaxFact bytes each, and verifies them first. A statement
// with a lower or equal counter never replaces the stored one, so the order of arrival does not
// matter. The methods of a Directory may be called from any goroutine, and wait only for each
// other.
//
// The package does no I/O. It does not decide who is a member, but calls a function that is passed
// to NewDirectory.
package mesh
