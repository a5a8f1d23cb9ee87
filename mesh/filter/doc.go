// Package filter holds the packet rules of one machine and turns them into
// the filter the tunnel runs.
//
// Rules say who may open which flows. They are an unordered list of permissions without exceptions,
// and a packet that no rule allows is dropped. They are the last step in translating a policy:
//
//	policy text -> consensus/policy -> Rules -> Compile -> wgengine/filter
//
// Rules.Allows defines what the rules mean. Compile must agree with it, which a test with random
// rules checks.
//
// The compiled filter is stateful: replies to flows that this machine opened enter without a rule.
// Two properties of the tunnel library are part of the rules' meaning. First, any rule between two
// addresses also allows ICMP between them, so a reachable machine can be pinged, and path MTU
// errors arrive. Second, only the SYN of a TCP connection is compared with the rules, so a
// connection outlives the rule that admitted it; mesh/engine resets such connections itself.
//
// The package reads no clock, does no I/O and logs nothing.
package filter
