// Package neighbour finds the members that share a LAN with a sleeping machine, so that one of them
// can wake it.
//
// An address in the same subnet is not enough, since every second office has 192.168.1.0/24. The
// two machines also have to be at the same site or, if either has no site, behind the same public
// address. For a subnet of public addresses, the subnet alone is enough.
//
// The machines report their own addresses, and nothing verifies them. A wrong address only causes a
// broadcast that wakes nobody. The package does no I/O.
package neighbour
