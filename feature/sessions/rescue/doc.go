// Package rescue is a neighbour's part in reaching a device that has lost its way out of the LAN.
//
//	technician ==== session "rescue" ====> neighbour ---- UDP in the LAN ----> device
//	    '------------------ WireGuard, end to end ------------------------------'
//
// Either end may have restarted since they last met, and then has a new key for path discovery. So
// the technician's node first calls Locate, by which the two get each other's signed statements. It
// then opens a session whose messages are the tunnel's packets. The device takes the neighbour's
// address for one more endpoint of the technician, and so needs no support for any of this.
//
// The neighbour checks by its own copy of the policy that the technician may open a terminal on
// both machines, and ends the session when that is no longer so. It sends only to endpoints that
// the device has signed, and only inside its own subnets.
package rescue
