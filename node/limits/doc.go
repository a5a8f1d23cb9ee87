// Package limits warns before a mesh reaches a limit of its replicated state, and says how to free
// space.
//
// The packages below consensus enforce the limits. This package only compares a view of the state
// with them: it reads no clock, does no I/O and starts nothing.
package limits
