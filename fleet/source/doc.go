// Package source defines the parts of agentless polling that admins, pollers and controllers share:
// the kinds of source and their options, sealed secrets, and reports. A source is an address, a
// subnet, a broker or a cloud account that warren polls.
//
//	admin ── Check, Seal ──> document ──> poller ── Unseal, poll ── Encode ──> controller
//
// The kinds are implemented in the poller program, programs/poller, which is not linked into the
// node. "make generate" writes their descriptions from that program into the folder kinds.
//
// A secret is sealed to one poller's key, and is bound to one source and its destination. The
// secret cannot be unsealed after a change of the source's target, or of an option that is marked
// as binding the secret.
package source
