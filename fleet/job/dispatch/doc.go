// Package dispatch is a controller's side of jobs: the leader hands stored jobs out to machines,
// and any controller reports their progress to technicians.
//
//	signed documents ──┐                 ┌──> Lead ──> Submit, Cancel, Withdraw
//	members, presence ─┼──> progress ────┤      └────> notes, into the results
//	results ───────────┘    of one job   └──> Service ──> technicians' nodes
//
// A job's progress is computed from these three inputs each time, never from state that only the
// leader has. A new leader therefore continues where the old leader stopped. It may submit a run a
// second time, as may two leaders at once. That is safe, since machines start no run twice.
//
// The leader re-evaluates a job when its documents or results change, when one of its deadlines
// has come and, unless the job is finished, when a machine comes online or goes offline.
//
// A machine or a controller may have been rolled back. So the leader surveys the machines: it asks
// each which jobs it holds, once in a term and after each reconnect or restart. It repeats
// cancellations, and withdraws the jobs that the documents lack.
//
// A cancellation aborts the submissions that are under way. One that may have arrived is shown as in
// doubt until its machine confirms the cancellation.
//
// The devices of device sets (the sensors or virtual machines behind one source) are submitted to
// their poller in batches of up to job.MaxRuns. In a standing job, a device stays with the poller
// that has accepted its run.
//
// If a declared crisis holds a job back from a machine, the roll-out treats the machine as offline
// and waits for it.
//
// Nothing here grants a right. Each machine checks signatures, targets and policy.
package dispatch
