// Package probation decides whether a machine keeps a change that may have cut it off.
// Updates of warren use it, and jobs that have an undo script.
//
//	change ─> wait until all is well ─> it stays so ─> keep
//	                 │ limit                │ silence
//	                 └──────────────────────┴────────> revert
//
// The caller says what "well" is, keeps on disk how far it has come, and reverts. It
// is the machine itself, since nobody else may be able to reach it.
package probation
