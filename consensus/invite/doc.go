// Package invite defines how a machine or a person joins a mesh: links, invites, claims and the six
// words that people compare.
//
// A technician generates a random secret, and signs an Invite that holds the public half of a key
// derived from it. The link carries the secret and the mesh ID. The link's holder derives the key,
// and signs a Claim with it and with their own node key. A technician then approves the claim by an
// entry in the trust log.
//
//	technician                      controller                  joiner
//	    |-- Invite (signed) ------------>|                          |
//	    |-- Link (secret) ------------------------- by hand ------->|
//	    |                                |<-- Claim (two keys) -----|
//	    |<-- Claim ----------------------|                          |
//	    |<.. six words, compared by voice .........................>|
//	    |-- entry of the trust log ----->|------------------------->|
//
// The secret never travels except in the link, so a controller can neither
// make an invite nor use one, and what a sniffer sees cannot be replayed. The
// words come from the joiner's key, the invite and the mesh alone.
//
// A lasting invite is an installer's link: it has no end and no number of uses, and always
// needs approval. Its secret is not random, but derived from the technician's key.
//
// A link with one endpoint has about 150 characters, with 20 secret bytes; addresses
// over 255 bytes are left out. Text without a link causes ErrNotLink. A four-byte
// checksum detects typing damage (ErrAltered), not forgery: a forged link fails on its
// mesh id, invite or key.
//
// Open checks the signer's rights against a log, through an interface, since trust
// imports this package. Joiners and snapshots use Read, because the inviter may have
// left. Invite.At checks the time, because expired invites are still listed. Facts,
// site and customer hold no control or direction characters, since an approver reads
// them beside the six words.
//
// Printing a Secret or a Link never reveals the secret; only Link.String does. The package reads no
// clock, does no I/O, logs nothing and starts no goroutine. It leaves counting an invite's uses and
// checking a claim's nonce to the controllers.
package invite
