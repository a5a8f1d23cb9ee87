// Package clients terminates the tunnels of stock WireGuard clients at a gateway. These are phones,
// tablets and routers that do not run warren.
//
//	phone --UDP--> bind --> wireguard-go --> link --> Config.Forward (filter, mesh)
//	                                          |  <-- Server.Deliver
//	                                          +<---> DNS on the gateway's addresses, UDP and TCP
//
// A Server has a socket and a WireGuard device only while it has clients. It accepts a client's
// packets only if they come from that client's addresses, and accepts none once a call of Apply has
// removed the client. The Server does not know the policy, which Config.Forward enforces.
//
// The package has its own bind, because wireguard-go's cannot listen on loopback alone and cannot
// be made to wait. Whether a client is connected is learnt from four messages in wireguard-go's
// log, because the library has no callbacks and polling would be late. Each of these messages has a
// test.
//
// The library keeps each packet in a 64 KiB buffer from an unbounded pool, and queues up to a
// thousand packets for each peer. To bound that memory, a window admits about 48 packets in each
// direction, and the rest wait in the socket or in small buffers. (The tunnel engine's device has
// no such window.) Nothing is queued for an absent client, and each client costs about 30 KB. With
// 100 clients or more, the node collects garbage sooner.
//
// DNS is answered in the packet path, before the filter, so it cannot clash with a DNS server on
// the gateway. The first query over TCP starts a small gVisor stack.
//
// Profile is the client's side of the configuration: the wg-quick text and the QR code that a
// client imports.
package clients
