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

// A manager is a technician who is not an admin, but holds a "mandate": an admin-signed record that
// delegates one customer's devices to them. A manager signs alone, and signs two things: log
// entries that admit a machine, and "changes", which edit, confirm or remove admitted machines.
// This file keeps both within the mandate. They may concern only that customer's "plain" devices:
// machines that run warren, have no other role, are not privately owned and are no technician's.

// signingManager returns the sole signer of a statement if they were a manager at the given entry,
// that is, had a mandate for a customer. The caller checks whether they are revoked or expired.
func (l *Log) signingManager(signers identity.Signers, entry uint64) (Technician, bool) {
	if len(signers) != 1 || l.mandates.len() == 0 {
		return Technician{}, false
	}

	t, _ := l.technicians.get(signers[0])
	t.Mandates = l.mandatesAt(t.Key, entry)
	return t, len(t.Mandates) > 0
}

// SignedByManager reports whether a statement's only signature has a manager's key. It verifies
// nothing.
func (l *Log) SignedByManager(s *warrenv1.Statement) bool {
	return len(s.GetSignatures()) == 1 && len(l.Mandates(s.GetSignatures()[0].GetKey())) > 0
}

// MandateFor returns the mandate under which a manager handles a machine. It returns an
// OutsideMandate error unless the machine is a plain managed device of one of their customers.
func (t Technician) MandateFor(d Device) (Mandate, error) {
	m, ok := t.Mandate(d.Customer)
	if !ok {
		return m, outsideMandate("%s belongs to no customer that %s manages", d.Name, t.Name)
	}
	isStockClient := d.Client != nil
	if !slices.Equal(d.Roles, []string{RoleDevice}) || d.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED || isStockClient {
		return m, notPlainDeviceError(d)
	}
	return m, nil
}

func notPlainDeviceError(d Device) error {
	return outsideMandate("%s is not a plain managed device, so it is left to admins", d.Name)
}

// MayApprove returns an error if the manager may not admit or confirm a machine with this record.
func (t Technician) MayApprove(d Device) error {
	m, err := t.MandateFor(d)
	if err != nil {
		return err
	}
	return cmp.Or(m.CheckLabels(d.Tags, d.Site), m.CheckName(d.Name))
}

// applyManagerApproval adds a new machine whose record the manager t has signed.
func (w *writer) applyManagerApproval(t Technician, record *warrenv1.DeviceRecord) error {
	// Inviter fails if the manager is revoked, or may not sign at that time.
	if _, _, err := w.Inviter(t.Key, w.decodedEntry.signedAt()); err != nil {
		return err
	}
	// An entry that lists ("folds") revocations fixes their order. A manager could use that to
	// decide which of two admins has revoked the other.
	if len(w.entry.GetRevocations()) != 0 {
		return outsideMandate("a manager's entry folds no revocations")
	}

	d, err := w.parseDevice(record)
	if err != nil {
		return err
	}
	if err := t.MayApprove(d); err != nil {
		return err
	}
	if w.technicianNodes.has(d.ID[:]) {
		return notPlainDeviceError(d)
	}

	mandate, _ := t.Mandate(d.Customer)
	if mandate.approvals >= MaxApprovals {
		return outsideMandate("the mandate for %s has been used for %d approvals, and an admin has to sign it anew", mandate.Customer, MaxApprovals)
	}
	mandate.approvals++
	w.putMandate(t.Key, mandate)

	d.Approver = t.Name
	// The record may name any invite. Restore the use counts, so that a manager cannot use up
	// another customer's link that needs no approval.
	used := w.inviteUseCounts
	err = w.addDevice(d)
	w.inviteUseCounts = used
	return err
}

// MayChange returns an error if t, who is not an admin, may not sign these changes of machines now.
func (l *Log) MayChange(t Technician, members []*warrenv1.MemberChange) error {
	return logAt{Log: l, entry: l.Len() - 1}.checkManagerChange(t, &warrenv1.Change{Members: members})
}

// checkManagerChange checks a manager's change against the records as they were before it.
func (l logAt) checkManagerChange(t Technician, c *warrenv1.Change) error {
	if len(c.GetSites()) > 0 {
		return outsideMandate("routes, hosts and exits are left to admins")
	}

	for _, change := range c.GetMembers() {
		d, ok := l.findMember(change.GetNode())
		if !ok {
			return fmt.Errorf("%w: no machine %.32x in the mesh", ErrUnauthorised, change.GetNode())
		}
		if e, edited := l.changes.edits.get(d.ID[:]); edited {
			d = e.applyTo(d)
		}

		if err := t.checkManagerEdit(d, change); err != nil {
			return err
		}
		// A machine from which a technician works is left to admins.
		if l.technicianNodes.has(d.ID[:]) && l.anyTechnician(func(other Technician) bool { return other.Node == d.ID }) {
			return notPlainDeviceError(d)
		}
	}
	return nil
}

// checkManagerEdit checks that a change of one machine stays within the manager's mandate.
func (t Technician) checkManagerEdit(before Device, edit *warrenv1.MemberChange) error {
	mandate, err := t.MandateFor(before)
	if err != nil {
		return err
	}

	// Copy the fields that a manager may set. If the copy differs, the change sets another field.
	allowed := &warrenv1.MemberChange{
		Node: edit.GetNode(), Name: edit.Name, Tags: edit.GetTags(), Site: edit.Site, Owner: edit.Owner, ConfirmedBy: edit.GetConfirmedBy(), Removal: edit.GetRemoval(),
	}
	if !proto.Equal(edit, allowed) {
		return outsideMandate("only an admin changes the customer, the role or the routes of %s", before.Name)
	}

	after := recordEdit{MemberChange: edit}.applyTo(before)
	if edit.GetConfirmedBy() != "" { // a confirmation makes the name and all tags take effect
		if err := t.MayApprove(after); err != nil {
			return err
		}
	}
	if edit.Name != nil {
		if err := mandate.CheckName(after.Name); err != nil {
			return err
		}
	}

	addedOrRemoved := slices.DeleteFunc(slices.Concat(before.Tags, after.Tags), func(tag string) bool {
		return slices.Contains(before.Tags, tag) && slices.Contains(after.Tags, tag)
	})
	return mandate.CheckLabels(addedOrRemoved, edit.GetSite())
}

// chargeManagerQuota counts a manager's change against the quota of their newest mandate. The quota
// exists because every member stores all changes, and each pushes older records out of the audit
// log.
func (l *Log) chargeManagerQuota(c change) error {
	t, byManager := l.signingManager(c.signers, c.body.GetHeadSequence())
	if !byManager {
		return nil
	}

	newest := slices.MaxFunc(t.Mandates, func(a, b Mandate) int { return cmp.Compare(a.Sequence, b.Sequence) })
	count, _ := l.changes.byMandate.get(sequenceKey(newest.Sequence))
	count += len(c.body.GetMembers())
	if count > MaxChanges {
		return outsideMandate("a manager can change machines %d times, and then an admin has to sign one of their mandates anew", MaxChanges)
	}

	l.changes.byMandate = l.changes.byMandate.with(sequenceKey(newest.Sequence), count)
	return nil
}

// MandatesUsed returns how close a manager is to a limit, in percent: the highest of each mandate's
// share of MaxApprovals and the manager's share of MaxChanges.
func (l *Log) MandatesUsed(t Technician) (percent int) {
	var newest uint64
	for _, m := range t.Mandates {
		newest = max(newest, m.Sequence)
		percent = max(percent, m.approvals*100/MaxApprovals)
	}

	changes, _ := l.changes.byMandate.get(sequenceKey(newest))
	return max(percent, changes*100/MaxChanges)
}

// isNameContested reports whether d's changed name ends in its customer's code, as the names that
// managers assign do, and another machine has joined under that name. A manager could cause this by
// backdating a rename to a log entry from before the other machine joined.
func (l *Log) isNameContested(d Device) bool {
	if l.mandates.len() == 0 || !strings.HasSuffix(d.Name, "-"+identity.CustomerCode(d.Customer)) {
		return false
	}
	first, ok := l.names.get([]byte(d.Name))
	return ok && first != d.ID && !l.Revoked(kindNode, first[:])
}

// hasOutdatedSigner reports whether a signer of a change has been revoked, or one of their mandates
// was replaced or withdrawn after the newest log entry that the signer claims to have known. l may
// be nil.
func (l *Log) hasOutdatedSigner(c change) bool {
	if l == nil {
		return false
	}

	for _, key := range c.signers {
		if l.Revoked(kindTechnician, key) {
			return true
		}
		for m := range valuesUnder(l.mandates, key) {
			if m.Sequence > c.body.GetHeadSequence() {
				return true
			}
		}
	}
	return false
}
