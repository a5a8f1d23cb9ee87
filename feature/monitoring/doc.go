// Package monitoring is the feature that watches the fleet: metrics, inventories, alerts,
// reports and live views.
//
//	every member                  controller
//	sampler, inventory --lanes--> catalogue, telemetry program (package program)
//	                                  ^
//	technician: queries, alerts ------+
//	            live view --> the device itself, without a controller
//
// The mechanisms are in package fleet and its sub-packages; this package connects them to the node.
// A private machine reports only its inventory, and only as far as its owner shares it.
package monitoring
