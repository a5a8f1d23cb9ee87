// Package copies carries clipboard contents between a viewer and a seat.
//
// A copy is text or a PNG and travels in parts. Each one is a record of the audit log,
// so their number in a minute is bounded. The seat checks the session's rights and
// speaks to the display; nothing here is safe for concurrent use.
package copies
