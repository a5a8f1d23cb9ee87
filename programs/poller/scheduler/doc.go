// Package scheduler polls each source that this machine holds, and batches what is found.
//
//	Apply ──> one schedule for each source ── Prober.Poll ──> Queue ── Stream ──> node
//
// A source that is newly held or has changed is polled at once. From then on it is polled at an
// offset within its interval that follows from its ID. Polls of one source never overlap, and each
// ends within the interval unless its kind overruns. Sources share no workers, so a dead device
// delays no other.
//
// A source with a device set, the sensors or VMs behind a broker or an account, also has a
// setRunner. That reports each device when it has changed, and otherwise about once a minute. It
// waits for room in the queue, so a burst loses nothing. A carrier passes the orders of jobs to the
// device sets.
//
// The scheduler adds what all kinds have in common: the state, warren_agentless_up, the time taken,
// the counts of what was left out, the class and the address. It removes the secret from reasons
// and findings.
package scheduler
