// Package source is what admins, pollers and controllers agree on about sources: the kinds
// and their options, sealed secrets, and reports.
//
//	admin ── Check, Seal ──> document ──> poller ── Unseal, poll ── Encode ──> controller
//
// The kinds are implemented in the poller program, programs/poller, which no node links. Their
// descriptions in the folder kinds are generated from there by make generate.
//
// A secret is sealed to one poller's key, for one source with its destination. It cannot be
// opened under another target, or with another value of an option that binds it.
package source
