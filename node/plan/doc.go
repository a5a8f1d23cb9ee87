// Package plan turns what all agree on into what one machine does: For(View,
// Self) is a pure function, and the heart of a node.
//
//	trust log --.
//	policy    --+-- View, Self --> For --> Plan -- Mesh    --> mesh/engine
//	facts     --'                              |-- Session --> session/broker
//	                                           '-- Gateway --> gateway/...
//
// A node computes its Plan anew whenever the View changes, and when Plan.Until
// has come, and hands each subsystem its part. Nobody tells a machine whom to trust:
// it derives that from signed statements which it verified itself, so all
// machines that hold the same View come to plans that fit together.
//
// The rules in short. A peer is a member in force that this machine may meet:
// controllers meet everyone, a technician's node the machines on which the
// technician has a verb, other machines those that either may send packets to.
// The mesh's own ports and ICMP are open to every peer, all other packets need
// a grant. Revoked machines and technicians are in no plan. A machine whose
// record has ended keeps only the controllers, which may renew it; the plan of
// a revoked machine is empty and says so.
//
// The pollers of one source meet without a grant, as limited peers. Such a peer reaches
// the routes of the peer port that are marked for it, and nothing else: no other port, no
// ping, no gossip and no session. Each side has to want the other.
//
// In a large mesh a machine gossips with a small pool only (pools.go). Members of its
// pool that are no peers are limited peers too, and also reach the gossip port.
//
// A machine knows only those networks and stock WireGuard clients that it has a
// grant with; their gateways are its peers. A gateway counts the grants of its LAN
// and its clients as its own, and filters for them.
//
// The rule for the mesh's own ports lists no peers: WireGuard already holds each to
// its addresses, and a list would rebuild the filter at every join. Of two members
// that state one tunnel key, the earlier to join keeps it; dropping both would let
// anyone cut off anyone, and a winning NodeID can be searched for. Verbs without an OS
// user get a session grant for "", "*" and "root", since session.Plan always asks for
// a user.
//
// Promises: For reads no clock and keeps nothing; equal input gives an equal
// Plan, with peers sorted by NodeID and the rest in the policy's order. A Plan
// shares memory with its View and is read only. At 5,000 devices and 200 grants
// it takes less than 50 ms, see the benchmarks.
//
// It does not verify statements, does not choose paths and does not know what
// runs at the moment; each subsystem compares for itself.
package plan
