// Package turnserver answers STUN and TURN (RFC 8656) for the rooms of quick support.
//
//	guest == UDP or TCP == allocation --memory--> allocation == UDP or TCP == technician
//
// A relayed address is no socket. It exists only within its room, and a packet passes only from
// one side of that room to the other. The server therefore cannot be aimed at any host.
//
// A room lasts while a technician's node holds it. Packets that a receiver does not take in time
// are dropped.
package turnserver
