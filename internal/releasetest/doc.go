// Package releasetest builds earlier commits of warren from this clone's history, for
// the upgrade tests and the benchmarks that run them beside today's program.
package releasetest
