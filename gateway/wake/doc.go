// Package wake sends Wake-on-LAN packets, and remembers the MAC addresses that a gateway needs for
// them. The sender is a gateway, or a member in the same LAN as the member to be woken.
//
// A machine that is off answers no ARP request, and the system soon forgets its MAC address. So
// Neighbours copies the entries of adopted hosts from the system's neighbour table while the hosts
// are on, and keeps those entries across restarts.
//
// Promises: a packet leaves only on the interface whose subnet contains the host's address.
// Neighbours sends nothing, holds at most one entry for each host, and has no timer while there are
// no hosts.
//
// The package does not decide who may wake a host, and does not wait for the host to come up.
package wake
