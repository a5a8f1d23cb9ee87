// Package tracker runs on controllers, and tracks the state of each device without an agent. Its
// result is the table: a row for each such device, which the controller adds to its roster (its
// list of machines).
//
//	pollers ── lanes ──> admitPolls ─┬─ samples ──────────────> telemetry program
//	                                 ├─ inventories, events ──> catalogue ──> links ─┐
//	                                 └─ state ──> table <────────────────────────────┘
//	sources, policy, members ───────────────────>   └──> roster, StatusService, MapService
//
// Pollers deliver their polls in batches, through queues called lanes. A poll counts only if it
// comes from a poller of its source. An entry that is malformed or forbidden is acknowledged and
// dropped, so that it cannot block its lane. But this controller may be behind, and not know yet
// that the sender is a poller. If that is possible, the entry waits for a while instead.
//
// A device is online or offline according to its newest fresh poll, and unknown if it has none.
// States are kept in memory only: after a restart they are unknown until the next report. The table
// keeps the same pointer until a device changes, and polls change it about once a second at most.
//
// A device set is the sensors or virtual machines behind one broker or account. Its source has a
// row of its own, whose state is decided like that of a single device. The catalogue (the
// controller's store of inventories) says which devices the set has, and they are unknown unless
// the source is online. Only the rows of changed devices are rebuilt. RecallService tells pollers
// which devices of a set the catalogue knows.
package tracker
