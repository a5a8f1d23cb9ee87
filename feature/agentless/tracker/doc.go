// Package tracker follows, on a controller, the state of each device without an agent.
//
//	pollers ── lanes ──> admit ─┬─ samples ──────────────> telemetry program
//	                            ├─ inventories, events ──> catalogue ──> links ─┐
//	                            └─ state ──> table <────────────────────────────┘
//	sources, policy, members ──────────────>   └──> roster, StatusService, MapService
//
// A poll counts only if it comes from a poller of its source. An entry that is malformed or
// forbidden is acknowledged and dropped, so that it cannot block its lane. If this controller may
// merely not have learnt yet that the sender is a poller, the entry waits for a while instead.
//
// A device is online or offline by its newest fresh poll, and unknown otherwise. States are
// kept in memory only: after a restart they are unknown until the next report. The table is
// the same pointer until a device changes, and polls change it about once a second at most.
//
// A device set is the sensors or virtual machines behind one broker or account. Its source has a
// row of its own, which is judged like a single device. The catalogue says which devices the set
// has, and they are unknown unless the source is online. Only the rows of changed devices are
// rebuilt. RecallService tells pollers what the catalogue knows of a set.
package tracker
