package trust

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// A machine may have to give up its trust log for another history of the same mesh, which lacks
// some revocations. So that nobody regains access that way, the machine remembers their targets as
// "kept" revocations, which are unsigned and local to it. It remembers a replaced recovery key and a
// replaced policy in the same way.
//
// Kept revocations affect only look-ups. New statements are verified against the "shared" log,
// which is the log without them, since all machines have to reach the same verdict.

// Keep returns a log in which the targets count as revoked, although no statement in it says so.
func (l *Log) Keep(revocations []*warrenv1.KeptRevocation) *Log {
	for _, r := range revocations {
		if l != nil && !l.Revoked(r.GetKind(), r.GetTarget()) {
			next := *l
			next.kept = l.kept.with(targetKey(r.GetKind(), r.GetTarget()), r)
			l = &next
		}
	}
	return l
}

// KeepFrom calls Keep for all technicians, machines, controllers and invites that are revoked or
// removed in the other log, and for its replaced recovery keys. It also keeps out whomever those
// invites and keys have admitted in this log.
func (l *Log) KeepFrom(other *Log) *Log {
	revoked := slices.DeleteFunc(other.Kept(), func(r *warrenv1.KeptRevocation) bool { return r.GetKind() == kindPolicy })
	add := func(kind warrenv1.RevocationKind, target []byte) {
		revoked = append(revoked, &warrenv1.KeptRevocation{Kind: kind, Target: target})
	}

	for _, t := range other.Technicians() {
		if t.Revoked {
			add(kindTechnician, t.Key)
		}
	}

	for d := range other.DevicesByID() {
		if other.Revoked(kindController, d.ID[:]) {
			add(kindController, d.ID[:])
		}
		if isRevokedOrRemoved := d.Gone(); !isRevokedOrRemoved {
			continue
		}
		// A machine that this log shows as removed too is locked out already.
		if here, _ := l.Device(d.ID); !here.Removed {
			add(kindNode, d.ID[:])
		}
	}

	for _, r := range other.replacedKeys {
		revoked = append(revoked, &warrenv1.KeptRevocation{Kind: kindRecoveryKey, Target: r.key, Replacement: other.originalOf(r)})
	}

	invites := []byte{byte(kindInvite)}
	for _, r := range slices.AppendSeq(slices.Collect(valuesUnder(other.folded.targets, invites)), valuesUnder(other.pending.targets, invites)) {
		add(kindInvite, r.target)
		l = l.Keep(l.admittedByInvite(r.target, other, r.time))
	}
	return l.Keep(revoked).keepAdmitted(other)
}

// keepAdmitted calls Keep for the machines and technicians that an earlier log lacks, and that an
// invite or a recovery key has admitted which counts as revoked only here.
func (l *Log) keepAdmitted(earlier *Log) *Log {
	var admitted []*warrenv1.KeptRevocation
	for _, r := range l.Kept() {
		switch r.GetKind() {
		case kindInvite:
			if earlier.isKept(kindInvite, r.GetTarget()) {
				admitted = append(admitted, l.admittedByInvite(r.GetTarget(), earlier, time.Time{})...)
			}
		case kindRecoveryKey:
			for t := range valuesUnder(l.technicians, nil) {
				if !earlier.technicians.has(t.Key) && SignedBy(l.entryAt(t.Sequence), r.GetTarget()) {
					admitted = append(admitted, &warrenv1.KeptRevocation{Kind: kindTechnician, Target: t.Key})
				}
			}
		default:
		}
	}
	return l.Keep(admitted)
}

// admittedByInvite returns revocations of the machines that an earlier log lacks, and that an invite
// has admitted without approval since a time.
func (l *Log) admittedByInvite(invite []byte, earlier *Log, since time.Time) (admitted []*warrenv1.KeptRevocation) {
	for _, id := range l.InviteUses(invite) {
		d, _ := l.devices.get(id[:])
		if earlier.devices.has(id[:]) || SignedAt(l.entryAt(d.Sequence)).Before(since) {
			continue
		}
		if _, _, err := l.Admission(d); err == nil {
			admitted = append(admitted, &warrenv1.KeptRevocation{Kind: kindNode, Target: id[:]})
		}
	}
	return admitted
}

// SignedBy reports whether a statement claims a signature by key. It verifies nothing.
func SignedBy(s *warrenv1.Statement, key []byte) bool {
	return slices.ContainsFunc(s.GetSignatures(), func(signature *warrenv1.Signature) bool { return bytes.Equal(signature.GetKey(), key) })
}

// KeepReplacement calls Keep for the recovery key, if an entry of another history shows that it and
// this log's admins have replaced it. It also keeps out whom that key has appointed since the
// histories parted. restoredLen is the length that this log had at the restore, or 0 if it is unknown.
func (l *Log) KeepReplacement(entry *warrenv1.Statement, restoredLen uint64) *Log {
	decoded, err := decodeEntry(entry)
	record := decoded.entry.GetRecoveryKey()
	if err != nil || len(record.GetKey()) != ed25519.PublicKeySize || record.GetOriginal() != nil {
		return l
	}

	current := *l
	current.recovery = l.RecoveryKey()
	w := writer{Log: &current, batch: &batch{log: l}, decodedEntry: decoded}
	if w.checkReplacementSigners() != nil {
		return l
	}

	parted := decoded.entry.GetSequence()
	if parent, _ := l.entries.get(sequenceKey(parted - 1)); restoredLen > 0 && !bytes.Equal(parent.hash[:], decoded.entry.GetParent()) {
		parted = min(parted, restoredLen)
	}

	revoked := []*warrenv1.KeptRevocation{{Kind: kindRecoveryKey, Target: current.recovery, Replacement: entry}}
	for t := range valuesUnder(l.technicians, nil) {
		// The key's holder chooses the time of an entry, but not its place in the log.
		appointment := l.entryAt(t.Sequence)
		isLater := t.Sequence >= parted || SignedAt(appointment).After(SignedAt(entry))
		if isLater && SignedBy(appointment, current.recovery) {
			revoked = append(revoked, &warrenv1.KeptRevocation{Kind: kindTechnician, Target: t.Key})
		}
	}
	return l.Keep(revoked)
}

// KeepPolicy returns a log for which text, the policy that was in force with the other log, stays in
// force until an admin signs another. It returns l if one has done so since the logs have parted.
func (l *Log) KeepPolicy(other *Log, text []byte) *Log {
	if len(text) == 0 || sha256.Sum256(text) == l.policy {
		return l
	}
	if other.policy != l.policy && !bytes.Equal(l.lastSharedPolicy(other), l.policy[:]) {
		return l
	}
	return l.Keep([]*warrenv1.KeptRevocation{{Kind: kindPolicy, Target: l.policy[:], Policy: text}})
}

// lastSharedPolicy returns the hash of the newest policy that both logs have.
func (l *Log) lastSharedPolicy(other *Log) []byte {
	for sequence := min(l.Len(), other.Len()) - 1; sequence > 0; sequence-- {
		var e warrenv1.Entry
		link, _ := l.entries.get(sequenceKey(sequence))
		if other.Contains(link.hash, sequence) && proto.Unmarshal(link.statement.GetPayload(), &e) == nil && e.GetPolicy() != nil {
			return e.GetPolicy().GetHash()
		}
	}
	return nil
}

// KeptPolicy returns the text that KeepPolicy has put in place of the log's policy, or nil.
func (l *Log) KeptPolicy() []byte {
	r, _ := l.kept.get(targetKey(kindPolicy, l.policy[:]))
	return r.GetPolicy()
}

// Kept lists the revocations that Keep has added and nobody has signed again. The log may be nil.
func (l *Log) Kept() []*warrenv1.KeptRevocation {
	if l == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(valuesUnder(l.kept, nil)), func(r *warrenv1.KeptRevocation) bool {
		return !l.OnlyKeeps(r.GetKind(), r.GetTarget())
	})
}

// OnlyKeeps reports whether a target counts as revoked only because of Keep.
func (l *Log) OnlyKeeps(kind warrenv1.RevocationKind, target []byte) bool {
	return l.isKept(kind, target) && !l.withoutKept().Revoked(kind, target)
}

// StillAdmits reports whether machines that lack a kept revocation still see its target as part of
// the mesh.
func (l *Log) StillAdmits(r *warrenv1.KeptRevocation) bool {
	shared := l.withoutKept()
	target := r.GetTarget()
	switch r.GetKind() {
	case kindTechnician:
		return l.technicians.has(target) && !shared.Revoked(kindTechnician, target)
	case kindNode:
		return l.devices.has(target) && !shared.Revoked(kindNode, target)
	case kindController:
		id, ok := l.controllers.get(target)
		return ok && shared.IsController(id)
	case kindInvite: // only controllers know which invites there are
		return len(target) == inviteSize && !shared.Revoked(kindInvite, target)
	case kindRecoveryKey:
		return bytes.Equal(target, l.recovery)
	case kindPolicy:
		return bytes.Equal(target, l.policy[:])
	default:
		return false
	}
}

func (l *Log) isKept(kind warrenv1.RevocationKind, target []byte) bool {
	return l.kept.len() != 0 && l.kept.has(targetKey(kind, target))
}

// withoutKept returns the log without kept revocations, as all machines have it. The log may be
// nil.
func (l *Log) withoutKept() *Log {
	if l == nil || l.kept.len() == 0 {
		return l
	}
	shared := *l
	shared.kept = tree[*warrenv1.KeptRevocation]{}
	return &shared
}

// carryKept puts the kept revocations of l back into next, which has grown from shared, the result
// of l.withoutKept. If next has not grown, it returns l, since callers compare the pointers.
func (l *Log) carryKept(shared, next *Log) *Log {
	switch {
	case next == shared:
		return l
	case next == nil || shared == l: // the update failed, or there is nothing to put back
		return next
	}

	grown := *next
	grown.kept = l.kept
	if grown.policy != l.policy && l.KeptPolicy() != nil {
		grown.kept = l.kept.without(targetKey(kindPolicy, l.policy[:]))
	}
	if grown.Len() == l.Len() {
		return &grown
	}
	return grown.keepAdmitted(l)
}
