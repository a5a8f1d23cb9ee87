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

// FreeTechnicianName returns name, or else name-2 and so on, for a new technician. It returns no
// name that a technician has ever had, so that nobody inherits the grants, tickets and documents that
// go by that name. An admin can hand such a name over; see Technician.CheckSuccessor.
func (l *Log) FreeTechnicianName(name string) string {
	return l.firstFreeName(name, func(name string) bool { return !l.technicianNames.has([]byte(name)) })
}

// CheckSuccessor returns why a new person, or a new service account, may not get t's name.
func (t Technician) CheckSuccessor(serviceAccount bool) error {
	switch {
	case !t.NotAfter.IsZero():
		return fmt.Errorf("%s was let in for a time, so nobody gets that name again", t.Name)
	case t.ServiceAccount != serviceAccount:
		return fmt.Errorf("only a person replaces a person, and only a service account a service account, so this one cannot replace %s", t.Name)
	}
	return nil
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
