// Package query answers PromQL: as Prometheus' HTTP API and /federate for other
// programs, and as QueryService for charts.
//
// It filters nothing itself. Each request reads the store through the caller's
// scope, so no function or endpoint can see past it. The store may have a primary
// remote storage evaluate an expression within that scope. Requests are bounded in
// length, time, samples, the labels that they make, and how many run at once.
//
// In a range query with long steps, functions over a range are applied while the
// samples are read (rollup.go). The answers equal the plain engine's.
package query
