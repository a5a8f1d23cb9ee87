// Package transfer is `warren cp` without its flags and printing: it reads the
// operands, opens a files session for each remote end, and runs package filecopy
// over them.
//
// A copy that has started survives interruptions: its sessions are opened again
// until it has made no progress for ten minutes. A device that is offline from the
// start fails at once. Data between two devices passes through this process, so
// they need no access to each other.
//
// Local files are read and written by the calling process, never by the node.
package transfer
