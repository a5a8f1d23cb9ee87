// Package plan derives one machine's desired configuration from the state that the whole mesh
// agrees on. For(View, Self) is a pure function, and the heart of a node.
//
//	trust log --.
//	policy    --+-- View, Self --> For --> Plan -- Mesh    --> mesh/engine
//	facts     --'                              |-- Session --> session/broker
//	                                           '-- Gateway --> gateway/...
//
// A node recomputes its Plan whenever the View changes and when Plan.Until is reached, and hands
// each subsystem its part. Nobody tells a machine whom to trust: it derives that from signed
// statements that it has verified itself, so all machines with the same View compute plans that fit
// together.
//
// A peer is a current member that this machine may connect to. Controllers connect to everyone, a
// technician's node to the machines on which the policy grants the technician a verb, and two other
// machines connect if either may send packets to the other. The mesh's own ports and ICMP are open
// to every peer; all other packets need a grant. Revoked machines and technicians are in no plan. A
// machine whose record has expired keeps only the controllers as peers, since they may renew it.
// The plan of a revoked machine is empty and has Revoked set.
//
// The pollers of one source connect without a grant, as limited peers. A limited peer reaches the
// routes of the peer port that are marked for it, and nothing else: no other port, no ping, no
// gossip and no session. Each side has to list the other in Self.Limited.
//
// In a large mesh a machine gossips only with a small pool (pools.go). Members of its pool that are
// not otherwise peers are limited peers too, and also reach the gossip port.
//
// A machine knows only the networks and stock WireGuard clients that it has a grant with; their
// gateways are its peers. A gateway counts the grants of its LAN and its clients as its own, and
// filters for them.
//
// The filter rule for the mesh's own ports lists no peers: WireGuard already restricts each peer to
// its addresses, and a list would rebuild the filter at every join. If two members announce the
// same tunnel key, the member that joined first keeps it. Dropping both would let anyone cut off
// anyone, and deciding by NodeID would let an attacker search for a winning ID. Verbs without an OS
// user get a session grant for "", "*" and "root", since session.Plan always asks for a user.
//
// Guarantees: For reads no clock and keeps no state. Equal input yields an equal Plan, with peers
// sorted by NodeID and the rest in the policy's order. A Plan shares memory with its View and is
// read-only. At 5,000 devices and 200 grants For takes less than 50 ms; see the benchmarks.
//
// The package does not verify statements, choose paths or know what is currently running. Each
// subsystem compares the plan with its own state.
package plan
