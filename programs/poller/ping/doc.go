// Package ping is the kind of source that measures round trip and loss. A device is online
// while it answers at least one ping of a poll.
//
// Pings are ICMP echoes, sent from a datagram socket if net.ipv4.ping_group_range allows one, and
// otherwise from a raw socket. A poller that gets neither socket "knocks" instead: it connects to a
// TCP port, and counts even a refusal as an answer. It does so only for a host in one of its own
// subnets, where a refusal comes from the host itself. The state of any other host is then unknown.
//
// If the target has a port, a ping is a TCP handshake with that port instead. That needs no
// privilege and passes networks that drop ICMP. Here a refusal does not count as an answer, since a
// firewall can send a refusal for a dead host.
package ping
