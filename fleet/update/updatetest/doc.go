// Package updatetest builds minimal packages of warren for tests, in the formats that "make dist"
// produces.
package updatetest
