// Package identity defines how a machine is identified: its key, ID and addresses, the envelope of
// signed statements, and TLS between machines that know each other by key.
//
// A machine generates one Ed25519 key and keeps it. Everything else derives from that key:
//
//	node key -> NodeID -------------> overlay address in a mesh
//	         -> key statement ------> WireGuard and disco keys
//	         -> endpoint statement -> where it can be reached
//	         -> certificate --------> TLS 1.3, no authority involved
//
// A Statement is a DSSE envelope: a type, a payload, and signatures over both. The payload is
// verified as received and never re-encoded. The type is signed too, so that a signature made for
// one purpose is invalid for any other. A statement is refused entirely if one signature is bad, or
// if it has a field, at any depth, that this version does not know.
//
// TLS requires a certificate from the peer, and uses only the key in it. The handshake proves that
// the peer has that key, and the caller decides whether to accept it. Certificates are self-signed,
// nameless and constant, so InsecureSkipVerify skips only a chain and a name that do not exist. The
// check is in VerifyConnection, sessions are not resumed, and both sides require ALPN, which
// crypto/tls alone would not.
//
// Endpoints have no IPv6 zone and are unmapped before they are checked, since netip.Prefix.Contains
// would let a zoned overlay address through. The signer omits any endpoint that a reader would
// refuse, so one odd interface cannot invalidate a machine's whole statement.
//
// NodeKey prints as the short NodeID, never as the key. fmt bypasses that in an unexported field,
// so keep keys out of structs that are printed. The package reads no clock, does no I/O of its own
// and logs nothing. Authorisation is left to consensus/trust.
package identity
