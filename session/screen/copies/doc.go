// Package copies carries clipboard content between a viewer and a device's screen.Seat.
//
// The content is text or a PNG, and is sent in parts. Each transfer adds a record to the audit log,
// so their number per minute is limited. The seat checks the session's rights and talks to the
// display. Nothing here is safe for concurrent use.
package copies
