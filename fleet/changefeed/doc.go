// Package changefeed lets one controller, the copier, copy the changes of another, the source.
//
//	source   Journal ── Since(cursor) ──> page, next cursor
//	                                        │
//	copier   Follow <── stores the page <───┘
//
// The source gives each change a version, and its Journal keeps the latest version of each key.
// Versions count within an epoch, which changes when the source restarts. The copier holds a Cursor
// for each source, and asks for the pages of changes after that cursor. If the cursor is from
// another epoch, the source starts again at the beginning. Neither side therefore keeps cursors or
// versions on disk.
//
// A cursor advances only when every change up to it is stored. The caller decides what a page
// contains, how it is sent and how it is merged.
package changefeed
