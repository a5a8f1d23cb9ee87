package trust

import (
	"fmt"

	"warren/mesh/identity"
)

// FreeName is name where a new machine can have it, else the next free one of
// name-2, name-3 and so on. The name of a revoked machine is free for an entry
// that folds its revocation, as admins' entries do and admissions do not.
func (l *Log) FreeName(name string, folding bool) string {
	held := func(names tree[identity.NodeID], name string) bool {
		holder, ok := names.get([]byte(name))
		return ok && !l.folded.has(kindNode, holder[:]) && !(folding && l.Revoked(kindNode, holder[:]))
	}
	return l.numbered(name, func(name string) bool { return !held(l.names, name) && !held(l.changes.names, name) })
}

// FreeTechnicianName is the same for a person. Only admins let people in. The name of
// somebody who was let in for a time is never free again, so that nobody inherits the grants
// and documents that were left behind.
func (l *Log) FreeTechnicianName(name string) string {
	return l.numbered(name, func(name string) bool {
		key, ok := l.technicianNames.get([]byte(name))
		t, _ := l.Technician([]byte(key))
		return !ok || t.Revoked && t.NotAfter.IsZero()
	})
}

func (l *Log) numbered(name string, free func(string) bool) string {
	candidate := name
	for n := 2; !free(candidate) || l.sites.names.has([]byte(candidate)); n++ {
		candidate = identity.Suffixed(name, fmt.Sprintf("-%d", n))
	}
	return candidate
}

// SiteLabel is a site's name as a DNS label.
func SiteLabel(name string) string { return identity.Label(name) }

// FreeManagedName is FreeName for a machine that a manager lets in: NAME-CODE, NAME-2-CODE and so on.
func (l *Log) FreeManagedName(name string, m Mandate) string {
	candidate := m.Suffixed(name)
	for n := 2; m.CheckName(candidate) != nil || l.FreeName(candidate, false) != candidate; n++ {
		candidate = identity.Suffixed(name, fmt.Sprintf("-%d-%s", n, m.Customer))
	}
	return candidate
}
