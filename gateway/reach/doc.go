// Package reach finds out whether a gateway reaches the LANs of its site, and signs the result for
// the members that choose between gateways.
//
// Once a second a Monitor reads the routing table. A LAN is lost if its interface has no carrier,
// or if only the default route leads there. If an admin has signed probe addresses for the LAN, the
// default route is enough, but one of those addresses has to answer.
//
// Without probe addresses, the Monitor probes adopted hosts and neighbours, but only while members
// are asking for the results. The silence of these hosts makes the LAN quiet, never lost: a dead
// switch and a sleeping office look alike from one gateway.
//
// Without routes a Monitor has no timer and sends nothing. A signed answer carries the nonce of its
// request, so it needs no clock and cannot be replayed.
package reach
