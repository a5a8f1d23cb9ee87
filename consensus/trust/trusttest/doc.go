// Package trusttest generates the trust log of a large mesh with a history of renewals, for tests
// and benchmarks. It reads no clock, so the same History yields the same bytes.
package trusttest
