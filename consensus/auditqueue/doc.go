// Package auditqueue keeps a device's session events on disk until a controller has put them into
// the audit log. Each event becomes a note: a signed, numbered statement in a hash chain.
//
//	broker's events ──> Add (signs, chains) ──> Run (disk) ──> Waiting ──> a controller
//	                                                              ^            │ proves
//	                                                              └─ Done ─────┘ inclusion
//
// Waiting returns only notes that are on disk, and they stay queued until Done acknowledges them.
// So a note reaches the audit log despite crashes, and only once: a controller recognises a
// duplicate by its sequence number. A note is on disk some milliseconds after its event; a crash
// in between loses it. Sessions that a crash cut off are noted as ended when the queue is reopened.
//
// If the queue's file is lost, or rolled back to an older generation, the device starts a new chain
// with a higher number, which the audit log records. Beyond MaxWaiting notes the oldest is dropped,
// and the audit log shows the gap.
//
// Guarantees: Add never blocks on the disk. All methods but Run may be called from any goroutine.
package auditqueue
