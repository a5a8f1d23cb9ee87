// Package ingress passes browsers' TLS connections to technicians' nodes, without decrypting them.
//
// A connection for anna.DOMAIN goes to the peer port of the machine that the trust log names for
// the technician anna. Nothing else can be reached, and that machine decides whether to accept the
// connection. The ingress stores nothing, and needs no controller. It also runs the TURN server,
// which shares the ingress's TCP port.
//
// The number of connections is limited, in total and for each source address. The ingress closes a
// connection that is over a limit or that no node accepts. It cannot show an error page, because it
// lacks the private key of the name's certificate.
package ingress
