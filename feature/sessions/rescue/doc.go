// Package rescue lets a technician reach a device that has lost its way out of its LAN. The package
// runs on a neighbour, which is another member in that LAN, and relays the tunnel's packets.
//
//	technician ==== session "rescue" ====> neighbour ---- UDP in the LAN ----> device
//	    '------------------ WireGuard, end to end ------------------------------'
//
// The technician's node or the device may have restarted since they last met, and then has a new
// key for path discovery. So the technician's node first calls Locate, which gives each of the two
// the other's signed statements. The node then opens a session whose messages are the tunnel's
// packets. The device treats the neighbour's address as one more endpoint of the technician, so the
// device needs no special support.
//
// The neighbour checks in its own copy of the policy that the technician may open a terminal on
// both the device and the neighbour. It ends the session when either right is lost. It sends
// packets only to endpoints that the device has signed, and only inside its own subnets.
package rescue
