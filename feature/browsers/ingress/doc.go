// Package ingress passes browsers' TLS connections to technicians' nodes, without decrypting them.
//
// A connection for anna.DOMAIN goes to the peer port of the machine that the trust log names
// for the technician anna. Nothing else can be reached, and that machine decides whether it
// accepts. The ingress stores nothing, and needs no controller. It also runs the TURN server, which
// shares its TCP port.
//
// Connections are limited in all and for each source address. One that is over a limit, or that
// no node accepts, is closed: without the name's key, the ingress cannot show a page.
package ingress
