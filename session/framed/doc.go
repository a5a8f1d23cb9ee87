// Package framed is a session.Stream on a connection: TLS over TCP between two
// nodes, the local socket between a node and a verb.
//
//	+------+-----------+--------------------+
//	| type | length(2) | at most MaxMessage |
//	+------+-----------+--------------------+
//
// A frame is a message, a heartbeat, a note for the reader's owner, or the end.
// The connection closing without an end frame is session.ErrLost.
//
// On the local socket the node passes frames on without reading them.
//
// Promises: Send writes and Receive reads in the caller's goroutine, so a
// keystroke is handed to no other; a call whose context ends leaves the stream
// usable; a reader that does not read blocks the sender and is not taken for
// lost; buffers grow only while bulk flows.
//
// It does not dial, and does not decide whom to trust.
package framed
