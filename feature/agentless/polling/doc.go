// Package polling gives sources (the addresses, subnets, brokers and accounts that an admin wants
// monitored) to the machines that poll them, and runs the poller program on those machines.
//
//	controller                 poller                                    other pollers
//
//	dispatcher ── nudge ─────> follow ──> store ──> leases <── heartbeats ──> leases
//	           <─ Follow ─────                        │
//	relay ─────── PollOnce ──> runner <── work ───────┘
//	tracker <──── outbox <──── reports
//
// A poller follows each controller: it keeps a stream open, on which the controller sends the
// poller's signed documents. A member that holds no source calls no controller, and has no timer,
// file or program. If such a member ought to poll, a controller nudges it, which means that it asks
// the member to open the stream.
//
// A poller verifies every document itself and keeps it on disk, so that it works without
// controllers. A controller can withhold a revision, but cannot forge a revision or bring an
// older one back. Secrets stay sealed on disk, and pass only between pollers of the same source.
//
// The pollers of a source agree on a lease, so only one of them polls it as long as they can reach
// each other. Another poller takes over after five seconds of silence. Pollers that are cut off
// from each other all poll.
//
// This package connects to no device and speaks no device protocol. The poller program does that.
package polling
