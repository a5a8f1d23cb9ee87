// Package fleet is the subsystem for what warren knows of the machines it manages, and
// does to many of them: inventory, metrics, search, reports and jobs.
//
//	every machine  inventory, metrics ──> outbox ──> each controller
//	controllers    catalog: inventories and events
//	               programs/telemetry: series, rules, notification
//	technicians    search, report <── any one controller
//	               job ──> each machine, directly or through the leader
//
// This package is its contract; sub-packages do the work. Like every subsystem it
// imports no other but mesh/identity: node passes in the network, and a Roster of
// what people have signed. What only controllers need costs a device no memory.
package fleet
