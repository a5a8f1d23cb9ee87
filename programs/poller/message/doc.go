// Package message receives what devices send unasked: SNMP traps and informs, and syslog.
//
//	socket ──> the sources at the sender's address ──> community or user ──> rate limit ──> events
//	                                                                    └──> counts ──> warren_messages
//
// A poller listens for each of its sources, whether or not it holds the lease, and only on the
// local address that leads to the source's target. A port that cannot be opened is tried again,
// and never fails a poll.
//
// Every message is counted and matched against the source's patterns, even if a flood keeps it from
// becoming an event. An event then says how many were dropped. No event contains the source's
// secret, which devices repeat in traps and in logged commands.
//
// Syslog proves nothing about its sender but the address, and an SNMPv3 trap can be replayed.
package message
