// Package wake notifies goroutines of an event that can happen repeatedly.
//
// A Signal carries no value and does not count events. A reader first calls Watch, then reads the
// state that the Signal is about, and then waits on the channel. In that order, it misses no change
// between reading and waiting.
//
// Raise never blocks. Nothing here starts a goroutine or logs.
package wake
