// Package clients ends the tunnels of stock WireGuard clients at a gateway: phones,
// tablets and routers that do not run warren.
//
//	phone --UDP--> bind --> wireguard-go --> link --> Config.Forward (filter, mesh)
//	                                          |  <-- Server.Deliver
//	                                          +<---> DNS on the gateway's addresses, UDP and TCP
//
// A Server has a socket and a WireGuard device only while it has clients. It takes
// from a client only packets from that client's addresses, and none once Apply has
// returned without it. It does not know the policy, which Config.Forward enforces.
//
// The bind is our own, because the library's cannot listen on loopback alone or be
// made to wait. Presence comes from four lines of the library's log, each with a test,
// since it has no callbacks and polling would be late.
//
// The library keeps each packet in 64 KiB from an unbounded pool, and queues a
// thousand for each peer. So a window, which the engine's device lacks, admits about
// 48 in each direction; the rest wait in the socket or in small buffers. Nothing is
// queued for an absent client, and each client costs about 30 KB. From 100 clients on,
// the node collects garbage sooner.
//
// DNS is answered in the packet path, before the filter, so it cannot clash with a DNS
// server on the gateway. The first TCP query starts a small gVisor stack.
//
// Profile is the other end: the wg-quick text and the QR code that a client imports.
package clients
