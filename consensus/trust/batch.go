package trust

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// The trust log is a hash chain of signed entries. A revocation is signed outside that chain, and
// is "pending" until an entry "folds" it, which means that the entry lists the revocation's hash.
// Folding fixes the revocation's place in history: entries that its target (a technician, machine
// or invite) authorised before that place stay valid.

// batch is the working state of one call of Extend, which appends several entries to a log.
type batch struct {
	log     *Log // replaced by a longer log after each entry
	entries []decodedEntry
	// received are the revocations that came with the call.
	received []revocation
	// revocationsByHash has both the received and the pending revocations. The hash leaves out the
	// signature, so revocations by different signers can share one.
	revocationsByHash map[[32]byte][]revocation
	// foldedTargets has the targets of the revocations that entries of this batch fold. Such a
	// target does not count as revoked for the entries before the one that folds its revocation.
	foldedTargets map[string]struct{}
	// isPartial means that more entries follow in a later call, which may fold any revocation.
	isPartial bool
}

// appendEntries verifies and appends the entries of one call. checkOf returns the signature check
// for the entry at an index.
func (l *Log) appendEntries(entries, revocations []*warrenv1.Statement, isPartial bool, checkOf func(int) identity.Check) (*batch, error) {
	decoded := make([]decodedEntry, len(entries))
	for i, s := range entries {
		var err error
		if decoded[i], err = decodeEntryWith(checkOf(i), s); err != nil {
			return nil, fmt.Errorf("entry %d: %w", l.Len()+uint64(i), err)
		}
	}
	// A long log arrives in several calls, each with all revocations. Those that no entry folds are
	// left to the last call.
	if isPartial {
		revocations = foldedBy(decoded, revocations)
	}

	b, err := l.newBatch(decoded, revocations)
	if err != nil {
		// l.Err is a failure to read the log from disk. It comes first, as it may have caused err.
		return nil, cmp.Or(l.Err(), err)
	}

	b.isPartial = isPartial
	for _, d := range b.entries {
		if err := b.appendEntry(d); err != nil {
			return nil, cmp.Or(l.Err(), fmt.Errorf("entry %d: %w", d.entry.GetSequence(), err))
		}
	}
	return b, l.Err()
}

// foldedBy returns the revocations that any of the entries folds.
func foldedBy(entries []decodedEntry, revocations []*warrenv1.Statement) (folded []*warrenv1.Statement) {
	wanted := map[string]bool{}
	for _, d := range entries {
		for _, hash := range d.entry.GetRevocations() {
			wanted[string(hash)] = true
		}
	}

	for _, s := range revocations {
		if hash := identity.HashOf(s); wanted[string(hash[:])] {
			folded = append(folded, s)
		}
	}
	return folded
}

// newBatch decodes and indexes the revocations, and notes which of them the entries fold.
func (l *Log) newBatch(entries []decodedEntry, revocations []*warrenv1.Statement) (*batch, error) {
	b := &batch{log: l, entries: entries, revocationsByHash: map[[32]byte][]revocation{}, foldedTargets: map[string]struct{}{}}
	for r := range valuesUnder(l.pending.targets, nil) {
		b.revocationsByHash[r.hash] = append(b.revocationsByHash[r.hash], r)
	}

	for i, s := range revocations {
		hash := identity.HashOf(s)
		if l.folded.hashes.has(hash[:]) { // already folded, so it can have no further effect
			continue
		}
		// Reuse an identical revocation, whose signature is verified already.
		if at := slices.IndexFunc(b.revocationsByHash[hash], func(r revocation) bool { return proto.Equal(r.statement, s) }); at >= 0 {
			b.received = append(b.received, b.revocationsByHash[hash][at])
			continue
		}

		r, err := decodeRevocation(s, l.mesh)
		if err != nil {
			return nil, fmt.Errorf("revocation %d: %w", i, err)
		}
		b.received = append(b.received, r)
		b.revocationsByHash[r.hash] = append(b.revocationsByHash[r.hash], r)
	}

	for i, d := range entries {
		for _, h := range d.entry.GetRevocations() {
			if len(h) != sha256.Size {
				return nil, fmt.Errorf("entry %d: %w: a revocation's hash of %d bytes", l.Len()+uint64(i), ErrInvalid, len(h))
			}
			for _, r := range b.revocationsByHash[[32]byte(h)] {
				b.foldedTargets[string(targetKey(r.kind, r.target))] = struct{}{}
			}
		}
	}
	return b, nil
}

// appendEntry verifies one entry and adds it to the batch's log.
func (b *batch) appendEntry(decoded decodedEntry) error {
	l := b.log
	if l.Contains(decoded.hash, decoded.entry.GetSequence()) {
		return ErrKnown
	}
	if decoded.entry.GetSequence() != l.Len() || !bytes.Equal(decoded.entry.GetParent(), l.head[:]) {
		return fmt.Errorf("%w: the head is %d (%x)", ErrParent, l.Len()-1, l.head[:4])
	}

	// Work on a copy: first fold the revocations, then apply the entry's body.
	next := *l
	for _, h := range decoded.entry.GetRevocations() {
		if err := b.foldByHash(&next, [32]byte(h)); err != nil {
			return err
		}
	}

	w := writer{Log: &next, batch: b, decodedEntry: decoded}
	if err := w.applyEntry(); err != nil {
		return err
	}

	// Pending revocations are dropped only after the entry has been checked, so that a signer
	// cannot escape a pending revocation by folding first.
	if len(decoded.entry.GetRevocations()) != 0 {
		next.dropOutdated()
		// mustFold lists the revocations that earlier partial batches expect an entry to fold.
		next.mustFold = slices.DeleteFunc(slices.Clone(next.mustFold), func(key string) bool { return next.folded.targets.has([]byte(key)) })
	}

	next.head = decoded.hash
	// Timed grants of the policy end by the log's time. A manager's rights cover single customers
	// only, so their entry does not advance that time, or they could end other customers' grants.
	if _, byManager := l.signingManager(decoded.signers, l.Len()); !byManager {
		next.signed = decoded.signedAt()
	}
	next.entries = next.entries.with(sequenceKey(decoded.entry.GetSequence()), chainLink{decoded.statement, decoded.hash})
	next.size += sizeOf(decoded.statement)
	b.log = &next
	return nil
}

// foldByHash moves the revocation with a hash into next's chain. Its signer is checked against the
// chain before this entry, so that the order of revocations within one entry does not matter.
func (b *batch) foldByHash(next *Log, hash [32]byte) error {
	if next.folded.hashes.has(hash[:]) {
		return fmt.Errorf("%w: revocation %x is folded already", ErrInvalid, hash[:4])
	}

	// Of the revocations with this hash, one acceptable signer is enough.
	err := fmt.Errorf("%w: %x", ErrMissing, hash[:4])
	for _, r := range b.revocationsByHash[hash] {
		if err = b.log.checkRevoker(r); err != nil {
			continue
		}
		if err = next.foldRevocation(r); err == nil {
			return nil
		}
	}
	return err
}

// foldRevocation adds r to the chain in place. Only the recovery key can revoke the last admin.
func (l *Log) foldRevocation(r revocation) error {
	if r.kind == kindTechnician && !l.folded.has(r.kind, r.target) {
		if t, ok := l.technicians.get(r.target); ok && t.Admin {
			if l.admins == 1 && !r.signer.Equal(l.recovery) {
				return l.lastAdminError(t)
			}
			l.admins--
		}
	}

	r.entry = l.Len()
	l.folded = l.folded.with(r)
	return nil
}

// dropOutdated drops the pending revocations whose target or signer the chain has now revoked.
func (l *Log) dropOutdated() {
	for _, r := range l.pending.inOrder() {
		if l.folded.has(r.kind, r.target) || l.checkRevoker(r) != nil {
			l.pending = l.pending.without(r)
		}
	}
}
