// Package program runs the telemetry program, which keeps a controller's time series and
// evaluates its alerts. The program is a Go module of its own, fleet/telemetry, and this
// binary carries it compressed.
//
// It runs from memory, since a state folder may be mounted noexec, and it dies with its
// node, so that it never holds its folder against the next start. The two talk over Unix
// sockets in that folder. A request waits until the program has the current roster.
package program
