// Package releasetest builds earlier commits of warren from this clone's history, for
// the upgrade tests and the benchmarks that run them beside today's program.
//
// A commit is built once for each user, and kept outside the clone, so that a fresh
// clone finds it too:
//
//	USER'S CACHE FOLDER/warren/releases/RECIPE/COMMIT-GOOS-GOARCH/
//		lock     held by the caller that builds; the other callers wait for it
//		warren   the program, which gets this name only when it is complete
//
// The program carries the telemetry program and the poller, if its commit has them. It
// lacks the console's pages and the codecs. Nothing is ever removed from the folder, and
// it can be deleted whenever no test runs.
package releasetest
