// Package sigv4 has the names that Prometheus needs to compile without
// the AWS SDK. The telemetry program calls none of them.
package sigv4
