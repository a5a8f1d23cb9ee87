// Package enroltest fills a controller's state directory with a mesh that already has a history,
// for tests and benchmarks.
package enroltest
