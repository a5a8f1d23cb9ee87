// Package http has the names that Prometheus needs to compile without
// Google's API client and gRPC. The telemetry program calls none of them.
package http
