// Package query evaluates PromQL queries. It serves Prometheus' HTTP API and /federate to other
// programs, and QueryService to charts.
//
// The package does no access checks on series itself. Each request reads the store through the
// caller's scope, so no function or endpoint can see beyond that scope. The store may have a
// primary remote storage evaluate an expression within the same scope. There are limits on a
// request's length, its running time, its samples and the labels that it creates, and on how many
// requests run at once.
//
// In a range query with long steps, functions such as avg_over_time are applied while the samples
// are read (rollup.go). The answers are the same as those of the unmodified engine.
package query
