// Package transfer implements `warren cp`, except for its flags and its output. It parses the
// operands, opens a files session for each remote end, and runs package filecopy over those
// sessions.
//
// A copy that has started survives interruptions: its sessions are reopened until it has made no
// progress for ten minutes. A copy fails at once if its device is offline from the start. Data
// between two devices passes through this process, so the devices need no access to each other.
//
// Local files are read and written by the calling process, never by the node.
package transfer
