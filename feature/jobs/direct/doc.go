// Package direct hands jobs from a technician's node straight to the machines, with
// no controller involved.
//
//	Table.Start ──> rollout.Decide ──> Submit ──> machine
//	                      ^               │
//	                      └─── result ────┴──> events, at the reader's pace
//
// Each machine has one stream, which is opened again where it broke off; a machine
// starts nothing twice, however often it is handed a run. A reader who is slow slows
// the streams down, so nothing piles up here; what a machine drops meanwhile shows as
// a leap in the offsets.
//
// The table remembers recent jobs with an excerpt of their output, and saves each without
// output and secrets when it starts and when it ends. When the node stops, what runs on
// machines goes on and is reported to controllers, but no further machine starts.
package direct
