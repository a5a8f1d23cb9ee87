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

// batch is one call of Extend at work.
type batch struct {
	log     *Log
	entries []decoded
	// offered came with the call; known are those and the pending ones.
	offered []revocation
	known   map[[32]byte][]revocation
	// settled are the targets that an entry of this batch revokes in the chain:
	// until that entry, the order of the chain counts for them.
	settled map[string]struct{}
	// more tells that a later call may settle any target.
	more bool
}

// run appends the entries of one call. checkOf gives the check for the signatures of each, by its index.
func (l *Log) run(entries, revocations []*warrenv1.Statement, more bool, checkOf func(int) identity.Check) (*batch, error) {
	all := make([]decoded, len(entries))
	for i, s := range entries {
		var err error
		if all[i], err = decodeWith(checkOf(i), s); err != nil {
			return nil, fmt.Errorf("entry %d: %w", l.Len()+uint64(i), err)
		}
	}
	if more { // each part comes with all revocations, and the last part verifies the rest
		revocations = foldedBy(all, revocations)
	}

	b, err := l.batch(all, revocations)
	if err != nil {
		return nil, cmp.Or(l.Err(), err)
	}
	b.more = more
	for _, d := range b.entries {
		if err := b.append(d); err != nil {
			return nil, cmp.Or(l.Err(), fmt.Errorf("entry %d: %w", d.entry.GetSequence(), err))
		}
	}
	return b, l.Err()
}

// foldedBy returns those of the revocations that any of the entries folds.
func foldedBy(entries []decoded, revocations []*warrenv1.Statement) (folded []*warrenv1.Statement) {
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

func (l *Log) batch(entries []decoded, revocations []*warrenv1.Statement) (*batch, error) {
	b := &batch{log: l, entries: entries, known: map[[32]byte][]revocation{}, settled: map[string]struct{}{}}
	for r := range l.pending.targets.all(nil) {
		b.known[r.hash] = append(b.known[r.hash], r)
	}
	for i, s := range revocations {
		hash := identity.HashOf(s)
		if l.folded.hashes.has(hash[:]) { // it can neither be folded again nor take more away
			continue
		}
		if at := slices.IndexFunc(b.known[hash], func(r revocation) bool { return proto.Equal(r.statement, s) }); at >= 0 {
			b.offered = append(b.offered, b.known[hash][at])
			continue
		}
		r, err := decodeRevocation(s, l.mesh)
		if err != nil {
			return nil, fmt.Errorf("revocation %d: %w", i, err)
		}
		b.offered = append(b.offered, r)
		b.known[r.hash] = append(b.known[r.hash], r)
	}
	for i, d := range entries {
		for _, h := range d.entry.GetRevocations() {
			if len(h) != sha256.Size {
				return nil, fmt.Errorf("entry %d: %w: a revocation's hash of %d bytes", l.Len()+uint64(i), ErrInvalid, len(h))
			}
			for _, r := range b.known[[32]byte(h)] {
				b.settled[string(targetKey(r.kind, r.target))] = struct{}{}
			}
		}
	}
	return b, nil
}

// append grows the batch's log by one entry.
func (b *batch) append(d decoded) error {
	l := b.log
	if l.Contains(d.hash, d.entry.GetSequence()) {
		return ErrKnown
	}
	if d.entry.GetSequence() != l.Len() || !bytes.Equal(d.entry.GetParent(), l.head[:]) {
		return fmt.Errorf("%w: the head is %d (%x)", ErrParent, l.Len()-1, l.head[:4])
	}
	next := *l
	for _, h := range d.entry.GetRevocations() {
		if err := b.fold(&next, [32]byte(h)); err != nil {
			return err
		}
	}
	w := writer{Log: &next, batch: b, decoded: d}
	if err := w.write(); err != nil {
		return err
	}
	// Only now: who is revoked beside the chain cannot clear himself by
	// folding first.
	if len(d.entry.GetRevocations()) != 0 {
		next.dropOutdated()
		next.unproven = slices.DeleteFunc(slices.Clone(next.unproven), func(key string) bool { return next.folded.targets.has([]byte(key)) })
	}
	next.head = d.hash
	// Timed grants end by this time, so a manager could end those of other customers.
	if _, byManager := l.manager(d.signers, l.Len()); !byManager {
		next.signed = d.time()
	}
	next.entries = next.entries.with(ordinal(d.entry.GetSequence()), link{d.statement, d.hash})
	next.size += sizeOf(d.statement)
	b.log = &next
	return nil
}

// fold moves a revocation into next's chain. Its signer is judged by the chain
// before this entry, so that the order within one entry means nothing.
func (b *batch) fold(next *Log, hash [32]byte) error {
	if next.folded.hashes.has(hash[:]) {
		return fmt.Errorf("%w: revocation %x is folded already", ErrInvalid, hash[:4])
	}
	err := fmt.Errorf("%w: %x", ErrMissing, hash[:4])
	for _, r := range b.known[hash] {
		if err = b.log.mayRevoke(r); err != nil {
			continue
		}
		if err = next.fold(r); err == nil {
			return nil
		}
	}
	return err
}

func (l *Log) fold(r revocation) error {
	if r.kind == kindTechnician && !l.folded.has(r.kind, r.target) {
		if t, ok := l.technicians.get(r.target); ok && t.Admin {
			if l.admins == 1 && !r.signer.Equal(l.recovery) {
				return l.lastAdmin(t)
			}
			l.admins--
		}
	}
	r.entry = l.Len()
	l.folded = l.folded.with(r)
	return nil
}

// dropOutdated takes from beside the chain what the chain now holds, or what
// was signed by somebody it has revoked.
func (l *Log) dropOutdated() {
	for _, r := range l.pending.inOrder() {
		if l.folded.has(r.kind, r.target) || l.mayRevoke(r) != nil {
			l.pending = l.pending.without(r)
		}
	}
}
