// Package framed implements session.Stream on a connection: TLS over TCP between two nodes, or the
// local socket between a node and a CLI command.
//
//	+------+-----------+--------------------+
//	| type | length(2) | at most MaxMessage |
//	+------+-----------+--------------------+
//
// A frame is a message, a heartbeat, an out-of-band note for Config.Noted, or the end of the
// stream. A connection that closes without an end frame is reported as session.ErrLost.
//
// On the local socket the node passes frames on without reading them.
//
// Send writes and Receive reads in the caller's goroutine, so a keystroke is never handed to
// another goroutine. A call whose context ends leaves the stream usable. A receiver that does not
// read blocks the sender, but does not count as lost. Buffers grow only during bulk transfers.
//
// The package does not dial, and does not decide whom to trust.
package framed
