// Package agentless monitors devices that cannot run warren: switches, printers, servers and
// services. An admin signs a source, which says what to poll, and machines called pollers poll it.
//
//	admin's node           controller                        poller's node       its program
//
//	sources ── document ──> Raft ── polling (assigns) ──────> polling ── tasks ──> programs/poller
//	discovery ── request ─> polling (relays) ───────────────>    |  <── reports ──
//	searches, alerts <───── tracker, catalogue, telemetry <── outbox
//
// Package signed and records.Pollers have the access rules, which all three nodes apply.
// programs/poller/DESIGN.md explains the design.
package agentless
