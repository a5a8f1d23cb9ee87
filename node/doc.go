// Package node is the kernel of a machine. It owns every lifetime, runs the features
// that it is given, and decides nothing that a subsystem or the plan can decide.
//
// The heart is a loop. What all agree on changes; the pure function plan.For
// says what this machine is to be; every subsystem converges to its part:
//
//	store (controllers) --+
//	follow (the others) --+-> view.Cache -> plan.For -> mesh/engine
//	disk (at start)     --+                          -> the parts of the features
//	                                                 -> node/peertls (who may connect)
//
// All that a member runs is a list of parts (parts.go). Others reach it at four
// listeners: the local socket for programs of this machine, the node port for
// other machines over TLS, and the peer port and the metrics port inside the overlay.
//
// Run starts with what is on disk and needs nobody: a device without a
// controller comes up, meets its peers where it last knew them, and enforces
// the policy it holds. It ends with its context, in the order written in
// Run, and nothing it acknowledged is lost by being killed.
package node
