// Package relay implements the services that a publicly reachable member offers to the others. It
// tells them their public addresses, carries their messages, and carries their packets if there is
// no other path. Members' records call this role "rendezvous".
//
//	UDP port+1, port+2   STUN: a caller's public address and port
//	TLS, /derp           DERP: messages, and packets if UDP is blocked
//	UDP port+3           packet relay: packets between two members behind hard NATs
//
// A member that has no path to another sends a message to the other's home relay, where that member
// keeps a connection. The message usually says "I have just opened my NAT for you, these are my
// addresses", and from then on the two talk directly. If NAT traversal fails, the packet relay
// forwards their packets. If UDP is blocked altogether, DERP does.
//
// A relay carries only WireGuard packets and path discovery messages, both encrypted between the
// members with keys that the relay does not have. It sees who talks to whom, when and how much, and
// can drop traffic, but cannot read or alter it.
//
// Guarantees:
//   - DERP serves only members. A client proves its WireGuard key in its first message, and Apply
//     must have listed that key. A key that Apply no longer lists is disconnected before it
//     returns.
//   - The packet relay serves only a pair of members of which one has requested it, through its
//     tunnel's path discovery.
//   - STUN responds to anybody, at a limited rate and with fewer bytes than it received.
//   - Connections, handshakes and rates are all limited.
//   - New opens the ports, so that a taken port is reported at once. Run serves, and returns after
//     everything has stopped.
//
// The limits are: 32 relays in a mesh; 16,384 connections, with the newest three of each member;
// 12 MiB/s from each, with a burst of 4 MiB; 2,048 pairs on the packet relay, 128 for one member;
// and 200 STUN responses a second to one address.
//
// Each machine chooses its own home relay (mesh/engine), and a relay is advertised in its endpoint
// statement (mesh/identity). This package does not limit a pair's traffic on the packet relay, nor
// end a pair when a member is revoked; only the limits of Tailscale's library apply.
package relay
