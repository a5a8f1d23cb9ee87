// Package document holds the documents that people sign for the controllers to act on: alert rules,
// receivers, storage settings, silences, saved searches, report schedules, scripts, jobs, sources
// and SNMP profiles.
//
//	Draft ── Sign ──> SignedDocument ── Set.Put ──> Version ── Unseal ──> text
//	                                                   └─ Reseal ──> Set.AddKey
//
// A document has a kind, a name and a revision. Its author signs a header with the hash of the
// body, which this package does not interpret. For a sealed kind, the body is the text without its
// secrets, and the whole text is encrypted to the controllers' node keys.
//
// Guarantees: a Set is immutable and bounded, accepts no statement twice, and changes in the same
// way on every controller. Nothing here reads a clock or does I/O; only Sign and Reseal use random
// bytes.
package document
