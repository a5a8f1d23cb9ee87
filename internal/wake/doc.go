// Package wake tells goroutines that something has happened again.
//
// A Signal carries no value and counts nothing. A reader takes Watch, looks at the state
// that the Signal is about, and then waits; so no change falls between the look and the wait.
//
// Raise never blocks. Nothing here starts a goroutine or logs.
package wake
