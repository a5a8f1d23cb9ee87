// Package program supervises the telemetry program, which keeps a controller's time series
// and evaluates its alerts. The program is the Go module programs/telemetry, and feature/internal/embedded
// runs it. A request waits until the program has the current roster.
package program
