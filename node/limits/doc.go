// Package limits warns before a mesh reaches a limit of its replicated state, and says what makes room.
//
// The packages below consensus enforce the limits. This one only compares a view of the state with
// them: it reads no clock, does no I/O and starts nothing.
package limits
