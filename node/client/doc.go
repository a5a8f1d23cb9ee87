// Package client provides typed clients of a running node. Programs on the same machine use the
// node's local socket, and other machines use its TLS port.
//
// Errors are returned as faults (see package fault), so the caller sees the kind, message and hint
// that the handler set. The clients keep no state except connections, and do not retry on their
// own.
package client
