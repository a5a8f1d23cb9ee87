// Package documents keeps signed documents, such as alert rules and silences, on a controller.
// Members read and write them with Client.
//
//	replica ──> Keeper ── InForce ──> catalogue, telemetry program
//	              ├─────> Service ──> technicians' machines
//	              └─ Run: keeps a copy on disk, seals secrets to new controllers
//
// A Raft replica that restarts applies nothing beyond its last snapshot until there is a leader.
// The copy on disk bridges that time, so that a controller on its own still knows the rules, the
// silences and whom to notify. Secrets stay sealed (encrypted) in the copy.
//
// Reading needs no leader, and never goes back to an older version.
package documents
