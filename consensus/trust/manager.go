package trust

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// manager finds the technician who alone has signed a statement, if they had a mandate at an entry.
// Whether they are still in force is left to the caller.
func (l *Log) manager(signers identity.Signers, entry uint64) (Technician, bool) {
	if len(signers) != 1 || l.mandates.len() == 0 {
		return Technician{}, false
	}
	t, _ := l.technicians.get(signers[0])
	t.Mandates = l.mandatesAt(t.Key, entry)
	return t, len(t.Mandates) > 0
}

// SignedByManager tells that a statement bears a manager's key alone. It verifies nothing.
func (l *Log) SignedByManager(s *warrenv1.Statement) bool {
	return len(s.GetSignatures()) == 1 && len(l.Mandates(s.GetSignatures()[0].GetKey())) > 0
}

// MandateFor gives the mandate under which a manager handles a machine. The error is an
// OutsideMandate unless that is a plain managed device of one of their customers.
func (t Technician) MandateFor(d Device) (Mandate, error) {
	m, ok := t.Mandate(d.Customer)
	if !ok {
		return m, outsideMandate("%s belongs to no customer that %s manages", d.Name, t.Name)
	}
	if !slices.Equal(d.Roles, []string{RoleDevice}) || d.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED || d.Client != nil {
		return m, notPlain(d)
	}
	return m, nil
}

func notPlain(d Device) error {
	return outsideMandate("%s is not a plain managed device, so it is left to admins", d.Name)
}

// MayApprove refuses a machine that a manager may not let in or confirm with this record.
func (t Technician) MayApprove(d Device) error {
	m, err := t.MandateFor(d)
	if err != nil {
		return err
	}
	return cmp.Or(m.CheckLabels(d.Tags, d.Site), m.CheckName(d.Name))
}

// approval enters a machine's first record that a manager has signed.
func (w *writer) approval(t Technician, record *warrenv1.DeviceRecord) error {
	if _, _, err := w.Inviter(t.Key, w.decoded.time()); err != nil {
		return err
	}
	// By folding, a manager could decide which of two admins has revoked the other.
	if len(w.entry.GetRevocations()) != 0 {
		return outsideMandate("a manager's entry folds no revocations")
	}
	d, err := w.deviceOf(record)
	if err != nil {
		return err
	}
	if err := t.MayApprove(d); err != nil {
		return err
	}
	if w.technicianNodes.has(d.ID[:]) {
		return notPlain(d)
	}
	m, _ := t.Mandate(d.Customer)
	if m.approvals >= MaxApprovals {
		return outsideMandate("the mandate for %s has been used for %d approvals, and an admin has to sign it anew", m.Customer, MaxApprovals)
	}
	m.approvals++
	w.putMandate(t.Key, m)
	d.Approver = t.Name
	// The record may name any invite, and must not spend another customer's link without approval.
	used := w.used
	err = w.device(d)
	w.used = used
	return err
}

// MayChange refuses changes of machines that a technician who is no admin may not sign now.
func (l *Log) MayChange(t Technician, members []*warrenv1.MemberChange) error {
	return past{Log: l, entry: l.Len() - 1}.mayChange(t, &warrenv1.Change{Members: members})
}

// mayChange judges a manager's change by the records as they were before it.
func (p past) mayChange(t Technician, c *warrenv1.Change) error {
	if len(c.GetSites()) > 0 {
		return outsideMandate("routes, hosts and exits are left to admins")
	}
	for _, change := range c.GetMembers() {
		d, ok := p.live(change.GetNode())
		if !ok {
			return fmt.Errorf("%w: no machine %.32x in the mesh", ErrUnauthorised, change.GetNode())
		}
		if e, edited := p.changes.edits.get(d.ID[:]); edited {
			d = e.apply(d)
		}
		if err := t.mayEdit(d, change); err != nil {
			return err
		}
		if p.technicianNodes.has(d.ID[:]) && p.anyTechnician(func(other Technician) bool { return other.Node == d.ID }) {
			return notPlain(d)
		}
	}
	return nil
}

func (t Technician) mayEdit(before Device, c *warrenv1.MemberChange) error {
	m, err := t.MandateFor(before)
	if err != nil {
		return err
	}
	allowed := &warrenv1.MemberChange{
		Node: c.GetNode(), Name: c.Name, Tags: c.GetTags(), Site: c.Site, Owner: c.Owner, ConfirmedBy: c.GetConfirmedBy(), Removal: c.GetRemoval(),
	}
	if !proto.Equal(c, allowed) {
		return outsideMandate("only an admin changes the customer, the role or the routes of %s", before.Name)
	}
	after := edit{MemberChange: c}.apply(before)
	if c.GetConfirmedBy() != "" { // from now on its name and all its tags count
		if err := t.MayApprove(after); err != nil {
			return err
		}
	}
	if c.Name != nil {
		if err := m.CheckName(after.Name); err != nil {
			return err
		}
	}
	addedOrRemoved := slices.DeleteFunc(slices.Concat(before.Tags, after.Tags), func(tag string) bool {
		return slices.Contains(before.Tags, tag) && slices.Contains(after.Tags, tag)
	})
	return m.CheckLabels(addedOrRemoved, c.GetSite())
}

// countChange charges a manager's change to their newest mandate. Every member keeps all changes, and
// their records push older ones out of the audit log.
func (l *Log) countChange(c change) error {
	t, byManager := l.manager(c.signers, c.body.GetHeadSequence())
	if !byManager {
		return nil
	}
	newest := slices.MaxFunc(t.Mandates, func(a, b Mandate) int { return cmp.Compare(a.Sequence, b.Sequence) })
	count, _ := l.changes.byMandate.get(ordinal(newest.Sequence))
	count += len(c.body.GetMembers())
	if count > MaxChanges {
		return outsideMandate("a manager can change machines %d times, and then an admin has to sign one of their mandates anew", MaxChanges)
	}
	l.changes.byMandate = l.changes.byMandate.with(ordinal(newest.Sequence), count)
	return nil
}

// MandatesUsed is how much a manager has used of the approvals of one mandate or of their changes,
// whichever is most, in percent.
func (l *Log) MandatesUsed(t Technician) (percent int) {
	var newest uint64
	for _, m := range t.Mandates {
		newest = max(newest, m.Sequence)
		percent = max(percent, m.approvals*100/MaxApprovals)
	}
	changes, _ := l.changes.byMandate.get(ordinal(newest))
	return max(percent, changes*100/MaxChanges)
}

// contested tells that a change has given a machine a name like a manager's, under which another
// machine has joined. A manager could bring that about by signing on an entry before the other's record.
func (l *Log) contested(d Device) bool {
	if l.mandates.len() == 0 || !strings.HasSuffix(d.Name, "-"+identity.CustomerCode(d.Customer)) {
		return false
	}
	first, ok := l.names.get([]byte(d.Name))
	return ok && first != d.ID && !l.Revoked(kindNode, first[:])
}

// outdates tells that a signer of a change has been revoked, or that one of their mandates was
// replaced or withdrawn after the entry that the change names. l may be nil.
func (l *Log) outdates(c change) bool {
	if l == nil {
		return false
	}
	for _, key := range c.signers {
		if l.Revoked(kindTechnician, key) {
			return true
		}
		for m := range l.mandates.all(key) {
			if m.Sequence > c.body.GetHeadSequence() {
				return true
			}
		}
	}
	return false
}
