// Package polling gives sources to their pollers, and runs the poller program there.
//
//	controller                 poller                                    other pollers
//
//	dispatcher ── nudge ─────> follow ──> store ──> leases <── heartbeats ──> leases
//	           <─ Follow ─────                        │
//	relay ─────── PollOnce ──> runner <── work ───────┘
//	tracker <──── outbox <──── reports
//
// A member that holds no source calls no controller, and has no timer, file or program. A controller
// nudges a member that ought to poll but does not follow that controller's assignments.
//
// A poller verifies every document itself and keeps it on disk, so that it works without
// controllers. A controller can withhold a revision, but cannot forge a revision or bring an
// older one back. Secrets stay sealed on disk, and pass only between pollers of the same source.
//
// One poller polls a source at a time, as long as its pollers hear each other. Another takes
// over after five seconds of silence. Where they are cut off from each other, each polls.
//
// The package dials no device, and knows no kind: that is the program's work.
package polling
