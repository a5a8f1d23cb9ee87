// Package enroltest fills the state folder of a controller whose mesh has a past, for tests
// and benchmarks.
package enroltest
