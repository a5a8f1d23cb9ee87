// Package agentless monitors what cannot run warren: switches, printers, servers and services.
//
//	admin's node           controller                        poller's node       its program
//
//	sources ── document ──> Raft ── polling (assigns) ──────> polling ── tasks ──> fleet/poller
//	discovery ── request ─> polling (relays) ───────────────>    |  <── reports ──
//	searches, alerts <───── tracker, catalogue, telemetry <── outbox
//
// Package signed has the rules that all three decide by. fleet/poller/DESIGN.md gives the reasons.
package agentless
