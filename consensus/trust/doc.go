// Package trust is the mesh's trust log: who may sign what, and what they
// signed.
//
// The log is a chain of signed entries. The first one founds the mesh, and its
// hash is the mesh id that every invite pins. Each later one names the hash of
// the one before, and records a technician, a machine, a controller or the
// hash of the policy:
//
//	genesis <- device <- controller <- policy <- device <- technician ...
//	                                                ^ folds
//	                       revocation   revocation -'
//
// Controllers decide the order of entries and nothing else. Every machine holds the chain and
// checks each entry against the chain before it. Granting a right needs min(threshold, number of
// admins) admins, and revoking needs one. A machine may also join with an invite that requires no
// approval. The authority then comes from the invite and the machine's claim of it, and the
// controller signs only their place in the chain.
//
// A revocation has no parent, so that two people can revoke offline without a fork. It is pending
// until an entry folds it into the chain by naming its hash. A pending revocation only removes
// rights: its target counts as revoked, and the target's signature no longer counts. Names,
// addresses and the number of admins change only when it is folded, because all machines then agree
// on what came before it. A revoked key can never be used again.
//
// A member's name, tags, site, customer, owner, gateway role and routes are changed by a second
// chain of signed statements beside the log (Amend). The log verifies without these changes.
// Log.Device returns a record with all changes applied. The same chain holds the sites, with their
// routes, hosts and exits, and marks devices as stock WireGuard clients.
//
// A mandate makes a technician the manager of one customer. A manager signs the original records
// and the changes of that customer's plain devices, and vouches for nothing else.
//
// A Log is a verified, immutable value. Copies share their unchanged parts, so that adding a
// machine to ten thousand costs the same as adding it to ten. Pack writes a Log to two files that
// the caller passes in, and returns an equal Log that reads from them and keeps only later entries
// in memory. The package reads no clock, opens no file, logs nothing and starts no goroutine.
//
// The package does not decide who sees which entry when, does not notice that entries are withheld,
// does not enforce a record's NotAfter (callers do), and does not limit how much one admin revokes.
package trust
