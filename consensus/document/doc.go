// Package document holds what people sign for the controllers to act on: alert
// rules, receivers, storage settings, silences, saved searches, report schedules,
// scripts, jobs, sources and SNMP profiles.
//
//	Draft ── Sign ──> SignedDocument ── Set.Put ──> Version ── Unseal ──> text
//	                                                   └─ Reseal ──> Set.AddKey
//
// A document has a kind, a name and a revision. Its author signs a header with the
// hash of the body, which this package does not interpret. Of a sealed kind the
// body is a text without secrets, and the whole text is encrypted to the
// controllers' node keys.
//
// Promises: a Set is immutable and bounded, takes no statement twice, and changes
// alike on every controller. Nothing here reads a clock or does I/O; only Sign and
// Reseal draw random bytes.
package document
