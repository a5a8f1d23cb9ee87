// Package program supervises the telemetry program, which stores a controller's time series and
// evaluates its alerts. The program is the Go module programs/telemetry, and package
// feature/internal/embedded runs it as a child process. A request to the program waits until the
// program has the current roster.
package program
