// Package caa reads the DNS records that say who may get a certificate for a name (RFC 8659),
// and reports whether they exclude whoever merely receives the name's traffic (RFC 8657).
//
// It asks a recursive resolver and checks no DNSSEC signature. Its answer finds mistakes in a
// zone; the certificate authority does the enforcing, with lookups of its own.
package caa
