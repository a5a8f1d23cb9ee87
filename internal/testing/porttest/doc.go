// Package porttest reserves ports for tests that must name a port before something
// listens on it, or on which nothing may listen.
//
// An ephemeral port that the system has picked is no good for that, because the system may give it
// to the next connection. The ports here lie below the ephemeral ports, and below the ports of
// demos. They are reserved in blocks of five:
//
//	Port, Port+1, Port+2, Port+3   free for TCP and UDP, as a node needs them
//	Port+4                         a listener, which keeps other tests off the block
//
// A reservation therefore holds against all tests on the machine, including those of another clone,
// and ends with its process at the latest. web/app/e2e/story.mjs reserves ports in the same way.
package porttest
