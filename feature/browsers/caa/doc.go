// Package caa reads the CAA records of a DNS name, which say who may get a certificate for it
// (RFC 8659). It also checks that the records do not give a certificate to a party that merely
// receives the name's traffic, such as the ingress (RFC 8657).
//
// The package asks a recursive resolver and checks no DNSSEC signature. Its purpose is to find
// mistakes in a zone. The certificate authority enforces the records, with lookups of its own.
package caa
