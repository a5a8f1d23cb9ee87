// Package cgnat finds out who else on this machine uses 100.64.0.0/10: an internet provider
// behind its own NAT (RFC 6598), or Tailscale.
//
// It is separate from package engine so that enrolment can use it without linking the tunnel
// library.
package cgnat
