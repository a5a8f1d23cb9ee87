// Package forward is the session kind for port forwards, and the technician's
// half of it.
//
// One forward is one session. Its Request asks the device to connect to a fixed destination, to
// connect to the destination that each connection names, or to listen. Every TCP connection and
// every UDP flow uses a side connection, which is an extra TCP connection of the session:
//
//	local    Listener --> Client.Dial  ==== side connection ===> Kind --> Network.Dial
//	remote   Network.Dial <-- Client.Serve ==== side connection ===> Kind <-- Listener
//
// The session's stream carries only the device's ForwardReply and, for a
// listener, a ForwardIncoming for each connection. On a side connection that
// dials, the device first sends one byte: a Failure, or 0. The rest is the TCP
// connection's bytes, or datagrams that are each prefixed with a 16-bit length.
//
// A remote listener has a token, so that a reconnecting forward gets its port back
// before the device notices that the old session is lost.
//
// On a gateway, ForHosts connects to one adopted host and never listens, and SSH
// connects to that host's SSH port.
//
// The device checks each port against the session's rights, and each resolved address against the
// node's own ports. It responds with numeric codes, never with text, and cannot choose a
// destination on the technician's side. A forward has at most MaxConnections connections or
// MaxFlows flows.
//
// It does not open sessions or reconnect: feature/sessions/forwards does.
package forward
