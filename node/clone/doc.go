// Package clone detects two machines that run with the same keys, as happens when a virtual machine
// is copied with its state directory.
//
// A node picks a random Run when it starts, and writes it into the counter of each of its endpoint
// statements:
//
//	counter = milliseconds since 1970 | run
//	          44 bits                 | 20 bits
//
// A receiver of these statements sees one run follow another. A run that has ended never returns,
// so a run that reappears has been alive alongside the run seen in between. This proves a clone. A
// change of address does not, because a laptop has new addresses every day.
//
//	web-1: run a at 10.0.0.5, run b at 10.0.0.6, run a at 10.0.0.5 -> two machines
//
// To bring this evidence about, a node repeats its own statement, at growing intervals, when it
// learns of a statement in its name that it did not make. Older versions put only milliseconds into
// the counter. They are treated as having no run, and they accept the larger counters like any
// others.
package clone
