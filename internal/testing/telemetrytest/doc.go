// Package telemetrytest runs the telemetry program without a node, and Debian's
// Prometheus and VictoriaMetrics beside it, for tests and benchmarks. Everything
// listens on loopback.
package telemetrytest
