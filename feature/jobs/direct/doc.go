// Package direct hands jobs from a technician's node straight to the machines, with
// no controller involved.
//
//	Table.Start ──> rollout.Decide ──> Submit ──> machine
//	                      ^               │
//	                      └─── result ────┴──> events, at the reader's pace
//
// Each machine has one stream. A stream that breaks is opened again at the same offset. A machine
// never starts a run twice, however often it is handed the run. A slow reader of the events slows
// the streams down, so no output piles up on this node. If a machine has to drop output meanwhile,
// the offsets show a gap.
//
// The Table remembers recent jobs with an excerpt of their output. It saves each job, without
// output and secrets, when the job starts and when it ends. When the node stops, the runs that have
// started go on and are reported to controllers, but no further machine starts.
package direct
