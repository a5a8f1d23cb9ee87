// Package changefeed lets a controller copy what has changed on another.
//
//	source   Journal ── Since(cursor) ──> page, next cursor
//	                                        │
//	copier   Follow <── stores the page <───┘
//
// The source gives each change a version, and its Journal keeps the latest version of each key.
// Versions count within an epoch, which changes when the source restarts. The copier holds a
// Cursor for each source, and asks for the pages after it. A cursor of another epoch starts at the
// beginning, so neither side keeps anything on disk for this.
//
// A cursor moves only when everything up to it is stored. What a page holds, how it travels and
// how it is merged is up to the caller.
package changefeed
