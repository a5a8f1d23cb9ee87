// Package introduction lets two members behind firewalls meet in a mesh without a relay.
//
// A firewall that lets only answers in opens for a peer once the machine has sent to that
// peer. A relay tells a machine when to do so. Where there is none, a controller does:
//
//	A -- ping ------------------------------x B
//	A -- Introduce -> controller -- PingBack -> B
//	A <------------------------------- ping -- B
//
// An introduction grants nothing: a member pings only the peers of its own plan. The
// controller carries none of their traffic.
package introduction
