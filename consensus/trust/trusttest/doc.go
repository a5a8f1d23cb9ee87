// Package trusttest makes the trust log of a large mesh with a past, for tests and
// benchmarks. It reads no clock, so the same History gives the same bytes.
package trusttest
