// Command telemetry packs the telemetry program, so that the binary can carry it.
//
//	go run ./scripts/telemetry PROGRAM PACKED
//
// It uses the library that unpacks it, so that the bytes depend on go.mod alone.
package main
