// Package linktest models slow and lossy network links for tests and benchmarks.
//
// A Shaper decides when each packet of one direction arrives, and whether it does. It moves no
// packets and reads no clock, so the same model serves network namespaces and virtual time.
package linktest
