// Package harness runs real warren processes on loopback, for tests and benchmarks.
//
// A Machine is a state folder with a port. It runs commands, starts its node, creates a
// mesh, or joins one. A Process is a running node or command: the caller can wait for its
// output, stop or kill it, and check it for a crash.
//
// Functions return errors and take no testing.T, so that benchmarks can use them. Each wait
// ends with its context. On Linux, no process outlives the program that started it.
//
// The demo, the lab and the tests under Wine start their nodes themselves.
package harness
