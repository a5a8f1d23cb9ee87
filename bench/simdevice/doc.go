// Package simdevice simulates thousands of devices in one process, for real controllers.
//
// A simulated device has its own keys, joins by a real link, and signs its key and endpoint
// statements. It keeps these connections, each from one of ten loopback addresses:
//
//	to every controller   Attend, and a real outbox with a reading each minute and an inventory
//	to one of them        Follow, on the same connection, for its pool and the technicians
//	to one relay          DERP, with an echo every 20 seconds
//
// It runs no WireGuard and no gossip, so nobody reaches it in the overlay. The members of
// a Crowd verify the trust log once for all of them. Each keeps its own position in the
// log, so a controller sends it all that it would send a device.
package simdevice
