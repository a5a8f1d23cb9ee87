// Package node is the core of warren on one machine. It starts and stops every subsystem and runs
// the features that it is given. It leaves decisions to the subsystems and to the plan.
//
// At its centre is a loop. The state that all machines agree on changes; the pure function plan.For
// computes this machine's desired configuration, the plan; and every subsystem converges to its
// share:
//
//	store (controllers) --+
//	follow (the others) --+-> view.Cache -> plan.For -> mesh/engine
//	disk (at start)     --+                          -> the parts of the features
//	                                                 -> node/peertls (who may connect)
//
// Everything that a member runs is in one list of parts (parts.go). A node has four listeners: the
// local socket for programs on this machine, the node port for other machines over TLS, and the
// peer port and the metrics port inside the overlay.
//
// Run starts from the state on disk and depends on no other machine. A device that reaches no
// controller still comes up, contacts its peers at their last known addresses, and enforces its
// stored policy. The node stops when its context ends, in the order written in Run. If it is
// killed, it loses nothing that it has acknowledged.
package node
