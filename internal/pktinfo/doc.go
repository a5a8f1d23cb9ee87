// Package pktinfo lets a UDP socket that listens on all addresses reply from the address to which
// the request was sent. Otherwise routing may choose another source address, and a connected socket
// or a NAT at the other end then drops the reply.
//
// It uses IP_PKTINFO and IPV6_PKTINFO (RFC 3542, section 6) on Linux. On other systems
// routing chooses the source address.
package pktinfo
