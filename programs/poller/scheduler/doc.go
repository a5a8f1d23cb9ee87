// Package scheduler polls each source that this machine holds, and batches the results. A poller
// holds a source if it has the lease to poll that source.
//
//	Apply ──> one schedule for each source ── Prober.Poll ──> Queue ── Stream ──> node
//
// A source that is newly held or has changed is polled at once. From then on it is polled once per
// interval, at an offset that is derived from its ID. Polls of one source never overlap, and each
// poll ends within the interval unless the source's kind allows overruns. Sources share no workers,
// so a dead device delays no other.
//
// A device set is the sensors or VMs behind a broker or an account. A source with a device set also
// has a setRunner, which reports each device when the device has changed, and otherwise about once
// a minute. The setRunner waits for room in the queue, so a burst of changes loses nothing. A
// dispatcher passes orders to the device sets. An order is one job's work for one device.
//
// The scheduler adds the results that all kinds have in common: the state, warren_agentless_up, the
// poll's duration, the counts of omitted items, the class and the address. It removes the source's
// secret from reasons and findings.
package scheduler
