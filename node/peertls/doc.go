// Package peertls is a node's one TLS port: a listener that tells callers apart
// by ALPN and knows each by its node key, and the dialler for the other end.
//
// A caller proves the key of its NodeID in the TLS 1.3 handshake. Admit says,
// before any byte is served, whether that key may use the protocol it asked
// for; one protocol, one listener, one handler:
//
//	            +-> warren-enrol/1  strangers with an invite
//	TCP -> TLS -+-> warren-node/1   members
//	            +-> warren-raft/1   controllers
//	            +-> none of these   anyone: DERP, the landing page, published packages
//
// There is no certificate authority and no session resumption. HTTP handlers
// run behind it as HTTP/2 without a second TLS layer (Serve and Client).
//
// On a relay or a controller, TLS clients that name none of the protocols get to the
// listener of Anyone without proving anything, and no further. Clients that accept
// no Ed25519 certificate, such as browsers, are shown one of another kind there.
// Only that certificate is also offered with TLS 1.2.
//
// On an ingress, a connection for a name below its domain gets no handshake here. It goes to
// Passed as it came.
//
// Promises: a handshake ends within HandshakeTimeout; at most MaxHandshakes
// are under way; a connection whose key loses its right is closed by Recheck.
// It does not authorise calls: handlers do, with Peer.
package peertls
