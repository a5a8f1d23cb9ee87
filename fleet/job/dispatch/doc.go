// Package dispatch is a controller's side of jobs: the leader hands them out, and any
// controller tells people how far they are.
//
//	signed documents ──┐                 ┌──> Lead ──> Submit, Cancel, Withdraw
//	members, presence ─┼──> progress ────┤      └────> notes, into the results
//	results ───────────┘    of one job   └──> Service ──> technicians' nodes
//
// A job's progress is worked out from those three each time, and from nothing that
// only the leader knows. A new leader therefore goes on where the old one was. It may
// hand a run over again, as may two leaders at once: machines start nothing twice.
//
// The leader looks at a job when its documents or results change, when a time that it
// waits for has come and, unless it is finished, when a machine comes or goes.
//
// A machine or a controller may have been rolled back. So the leader surveys the machines: it asks
// each which jobs it holds, once in a term and after each reconnect or restart. It repeats
// cancellations, and withdraws the jobs that the documents lack.
//
// The devices of device sets share their poller's calls, up to job.MaxRuns in one.
// In a standing job, a device stays with the poller that has taken its run.
//
// To the roll-out, a machine that a crisis holds back is like one that is offline and awaited.
//
// Nothing here grants a right. Each machine checks signatures, targets and policy.
package dispatch
