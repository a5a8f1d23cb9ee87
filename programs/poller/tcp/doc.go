// Package tcp is the kind of source that is online while a port accepts connections.
// It sends nothing.
package tcp
