// Package metrics has the names that Prometheus needs to compile without
// the Kubernetes client. The telemetry program calls none of them.
package metrics
