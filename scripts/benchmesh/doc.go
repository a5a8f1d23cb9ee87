// Package benchmesh is what the benchmarks share: a demo mesh of real processes that
// more machines can join, and what Linux tells of the cost of a process.
package benchmesh
