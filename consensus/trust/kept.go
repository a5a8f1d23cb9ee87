package trust

import (
	"slices"

	warrenv1 "warren/api/warren/v1"
)

// A machine may have to give up its trust log for another history of the same mesh, which lacks
// some revocations. So that nobody regains access that way, the machine remembers their targets as
// "kept" revocations, which are unsigned and local to it.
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

// KeepFrom calls Keep for all technicians, machines and controllers that are revoked or removed in
// the other log.
func (l *Log) KeepFrom(other *Log) *Log {
	revoked := other.Kept()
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

	return l.Keep(revoked)
}

// Kept lists the revocations that Keep has added and nobody has signed again. The log may be nil.
func (l *Log) Kept() []*warrenv1.KeptRevocation {
	if l == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(l.kept.all(nil)), func(r *warrenv1.KeptRevocation) bool {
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
	return &grown
}
