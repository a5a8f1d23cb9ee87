package trust

import (
	"fmt"

	"warren/mesh/identity"
)

// FreeName returns name if a new machine can have it, and otherwise the first free one of name-2,
// name-3 and so on. A revoked machine's name becomes free once a log entry lists ("folds") its
// revocation. folding says whether the new machine's entry will fold the outstanding revocations,
// which only entries signed by admins do.
func (l *Log) FreeName(name string, folding bool) string {
	isTaken := func(names tree[identity.NodeID], name string) bool {
		holder, ok := names.get([]byte(name))
		if !ok || l.folded.has(kindNode, holder[:]) {
			return false
		}
		willBeFreed := folding && l.Revoked(kindNode, holder[:])
		return !willBeFreed
	}

	// Check both the names that machines joined under and the names that they were given later.
	return l.firstFreeName(name, func(name string) bool { return !isTaken(l.names, name) && !isTaken(l.changes.names, name) })
}

// FreeTechnicianName returns name, or else name-2 and so on, for a new technician. The name of a
// technician who was admitted for a limited time is never free again, so that nobody inherits the
// grants and documents that were left behind.
func (l *Log) FreeTechnicianName(name string) string {
	return l.firstFreeName(name, func(name string) bool {
		key, ok := l.technicianNames.get([]byte(name))
		t, _ := l.Technician([]byte(key))
		return !ok || (t.Revoked && t.NotAfter.IsZero())
	})
}

// firstFreeName returns the first of name, name-2, name-3 and so on that isFree accepts and that no
// route, host or exit uses.
func (l *Log) firstFreeName(name string, isFree func(string) bool) string {
	candidate := name
	for n := 2; !isFree(candidate) || l.sites.names.has([]byte(candidate)); n++ {
		candidate = identity.Suffixed(name, fmt.Sprintf("-%d", n))
	}
	return candidate
}

// SiteLabel converts a site's name to a DNS label.
func SiteLabel(name string) string { return identity.Label(name) }

// FreeManagedName returns a free name for a machine that a customer's manager admits under the
// mandate m. It tries NAME-CODE, NAME-2-CODE and so on, where CODE is the customer's code.
func (l *Log) FreeManagedName(name string, m Mandate) string {
	const folding = false
	candidate := m.Suffixed(name)
	for n := 2; m.CheckName(candidate) != nil || l.FreeName(candidate, folding) != candidate; n++ {
		candidate = identity.Suffixed(name, fmt.Sprintf("-%d-%s", n, m.Customer))
	}
	return candidate
}
