// Package agentless monitors what cannot run warren: switches, printers, servers and services.
//
//	admin's node           controller                        poller's node       its program
//
//	sources ── document ──> Raft ── polling (assigns) ──────> polling ── tasks ──> programs/poller
//	discovery ── request ─> polling (relays) ───────────────>    |  <── reports ──
//	searches, alerts <───── tracker, catalogue, telemetry <── outbox
//
// Package signed and records.Pollers have the rules by which all three nodes decide.
// programs/poller/DESIGN.md gives the reasons.
package agentless
