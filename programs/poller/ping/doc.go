// Package ping is the kind of source that measures round trip and loss. A device is online
// while it answers at least one ping of a poll.
//
// Pings are ICMP echoes, sent from a datagram socket if net.ipv4.ping_group_range allows one, and
// otherwise from a raw socket. A poller that gets neither knocks on a TCP port instead, but only
// for a host in one of its own subnets, where a refusal comes from the host itself. Any other host
// is then unknown.
//
// Where the target has a port, a ping is a TCP handshake with that port instead. That needs no
// privilege and passes networks that drop ICMP. A refusal is no answer, since a firewall can
// send it for a dead host.
package ping
