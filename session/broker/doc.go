// Package broker lets technicians into a device. It exchanges offers and answers, and authorises,
// lists and ends sessions.
//
// A technician's node asks the device for a nonce, signs an offer that names
// mesh, session, both nodes, verb, OS user, nonce and the hash of its DTLS
// certificate, and gets an answer signed by the device's node key with the
// hash of the other certificate. Both then connect by ICE over the overlay;
// DTLS succeeds only between the holders of the two signed certificates.
// An attacker who relays the hello, offer and answer, or alters their ICE part, can prevent a
// session, but can neither read nor redirect it.
//
//	Dial (technician)                      Broker (device)
//	   Hello ------------------------------> nonce, once, 60 s
//	   Open{offer, transport} -------------> sizes, mesh, device, nonce,
//	                                         technician, signature, Plan, kind
//	   <----------------- {answer, transport}
//	   ICE, then DTLS, then one SCTP channel; each certificate compared again
//	   Conn.Stream  <======================> Kind.Serve
//
// Hub is the single UDP socket that a node uses for all sessions, as technician and as device. If
// DialConfig.Attach is set, one TCP connection replaces ICE and SCTP, and TLS replaces DTLS. The Hub
// also carries an EarlyHello, which usually makes the call of Hello needless.
//
// A nonce can be used only once. Apply ends sessions that are no longer granted within a second.
// Run returns when every session has ended. A slow reader makes Send block instead of filling
// memory. A peer that vanishes is noticed after 15 seconds, and a peer that has restarted within
// three.
//
// The package does not find devices, carry the calls of Signal, decide policy, or know what a verb
// does. Package node and the session kinds do that.
package broker
