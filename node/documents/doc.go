// Package documents is a controller's side of signed documents.
//
//	replica ──> Keeper ── InForce ──> catalogue, telemetry program
//	              ├─────> Service ──> technicians' machines
//	              └─ Run: keeps a copy on disk, seals secrets to new controllers
//
// A replica that restarts applies nothing beyond its last snapshot until there is
// a leader. The copy bridges that time, so that a controller on its own still knows
// the rules, the silences and whom to notify. Secrets stay sealed in it.
//
// Reading needs no leader, and never goes back to an older version.
package documents
