// Package message receives the messages that devices send without being asked: SNMP traps and
// informs, and syslog.
//
//	socket ──> the sources at the sender's address ──> community or user ──> rate limit ──> events
//	                                                                    └──> counts ──> warren_messages
//
// A poller listens for each of its sources, whether or not it holds the source's lease. It listens
// only on the local address that leads to the source's target. A port that cannot be opened is
// tried again later, and never makes a poll fail.
//
// Every message is counted and matched against the source's patterns. During a flood, some messages
// do not become events, and one extra event says how many were dropped. No event contains the
// source's secret, although devices repeat that secret in traps and in logged commands.
//
// The sender of a syslog message is identified only by its address, and an SNMPv3 trap can be
// replayed.
package message
