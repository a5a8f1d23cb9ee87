// Package probation decides whether a machine keeps a change that may have cut it off from the
// mesh. It is used by updates of warren, and by jobs that have an undo script.
//
//	change ─> wait until healthy ─> check that it still answers ─> keep
//	                 │ time limit                │ no answer
//	                 └───────────────────────────┴───────────────> revert
//
// The caller defines what healthy means, records its progress on disk, and reverts the change. The
// caller runs on the changed machine itself, since no other machine may be able to reach it.
package probation
