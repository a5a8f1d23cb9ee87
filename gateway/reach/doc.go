// Package reach finds out whether a gateway reaches the LANs of its site, and
// signs that for the members that choose between gateways.
//
// Once a second a Monitor reads the routing table. A LAN is lost if its
// interface has no carrier, or if only the default route leads there. Signed
// probes overrule the latter, and one of them has to answer. Without probes it
// asks adopted hosts and neighbours, while somebody wants to know. Their silence
// makes the LAN quiet, never lost: a dead switch and a sleeping office look alike
// from one gateway.
//
// Without routes a Monitor has no timer and sends nothing. A statement carries
// the nonce of its request, so it needs no clock and cannot be replayed.
package reach
