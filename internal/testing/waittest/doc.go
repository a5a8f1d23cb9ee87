// Package waittest lets tests wait for concurrent work. A wait allows as much time as a busy
// machine may need, but returns as soon as the work is done.
//
// To check how fast something is, use virtual time (testing/synctest), count events, or write a
// benchmark. A test that shares its machine must not rely on the clock for that.
package waittest
