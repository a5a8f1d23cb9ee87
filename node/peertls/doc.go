// Package peertls implements a node's single TLS port: a listener that routes callers by ALPN and
// identifies each by its node key, and the dialler for the other end.
//
// A caller proves the key of its NodeID in the TLS 1.3 handshake. Before any byte is served,
// Config.Admit decides whether that key may use the requested protocol. Each protocol has its own
// net.Listener and handler:
//
//	            +-> warren-enrol/1  strangers with an invite
//	TCP -> TLS -+-> warren-node/1   members
//	            +-> warren-raft/1   controllers
//	            +-> none of these   anyone: DERP, the landing page, published packages
//
// There is no certificate authority and no session resumption. HTTP handlers run behind the port as
// HTTP/2 without a second TLS layer (Serve and Transport).
//
// On a relay or a controller, TLS clients that name none of the protocols are not authenticated,
// and reach only the listener for Anyone. Clients that do not accept an Ed25519 certificate, such
// as browsers, are shown another kind of certificate there. Only that certificate is also offered
// with TLS 1.2.
//
// On an ingress, a connection for a name below its domain gets no handshake here. It is delivered
// unchanged on Listener.Passed.
//
// Guarantees: a handshake ends within HandshakeTimeout; at most MaxHandshakes are under way;
// Recheck closes a connection whose key is no longer admitted. The package does not authorise
// calls: handlers do, with Peer.
package peertls
