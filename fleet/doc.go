// Package fleet is the subsystem that collects information from the managed machines and acts on
// many of them at once: inventory, metrics, search, reports and jobs.
//
//	every machine  inventory, metrics ──> outbox ──> each controller
//	controllers    catalog: inventories and events
//	               programs/telemetry: series, rules, notification
//	technicians    search, report <── any one controller
//	               job ──> each machine, directly or through the leader
//
// This package holds the subsystem's shared types, and its sub-packages do the work. It imports no
// other subsystem, apart from mesh/identity. Package node passes in the network, and a Roster of
// the machines, technicians and documents that people have signed. Code that only controllers need
// costs a device no memory.
package fleet
