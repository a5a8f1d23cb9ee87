// Package turnserver answers STUN and TURN (RFC 8656) for the rooms of quick support.
//
//	guest == UDP or TCP == allocation --memory--> allocation == UDP or TCP == technician
//
// An allocation's relayed address is not a socket. The address exists only within its room, and a
// packet passes only from one side of that room to the other. The server therefore cannot be used
// to send packets to any other host.
//
// A room lasts as long as a technician's node keeps renewing it with Hold. Packets are dropped if
// their receiver does not read them in time.
package turnserver
