// Package benchmesh is what the benchmarks share: a demo mesh of real processes that more machines
// can join, the readers of Linux's /proc, quantiles, and the pages of docs/measured.
package benchmesh
