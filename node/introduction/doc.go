// Package introduction lets two members behind firewalls connect in a mesh without a relay.
//
// A stateful firewall admits a peer's packets once the machine has sent a packet to that peer. A
// relay tells a machine when to do so. If there is no relay, a controller does:
//
//	A -- ping ------------------------------x B
//	A -- Introduce -> controller -- PingBack -> B
//	A <------------------------------- ping -- B
//
// An introduction grants nothing: a member pings only the peers of its own plan. The
// controller carries none of their traffic.
package introduction
