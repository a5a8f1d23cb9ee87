// Package waittest lets tests wait for what goes on beside them: for as long as
// a busy machine may need, and not a moment longer than it takes.
//
// How fast something is shows in virtual time (testing/synctest), by counting
// what happened, or in a benchmark; never by a clock in a test that shares its
// machine.
package waittest
