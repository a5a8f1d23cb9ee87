package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// changeMembers applies signed changes of members' records, all or none. If the log already has all
// of them, it succeeds and changes nothing.
func (ch *change) changeMembers(m *warrenv1.MembersChanged) error {
	log := ch.meta.log
	if len(m.GetChanges()) == 0 || len(m.GetChanges()) > MaxEntries {
		return fmt.Errorf("%w: %d changes, want 1 to %d", ErrInvalid, len(m.GetChanges()), MaxEntries)
	}
	if hasAllChanges(log, m.GetChanges()) {
		return nil
	}

	if len(m.GetEntries()) > 0 {
		if err := ch.appendEntries(&warrenv1.EntriesAppended{Entries: m.GetEntries()}); err != nil {
			return err
		}
		log = ch.meta.log
	}

	// Passing log makes Amend doubt a signer who is revoked by now, whichever entry the change
	// names.
	next, err := log.Amend(log, m.GetChanges()...)
	if err != nil {
		return err
	}
	if ch.meta.commandFormat() < command.SitesSince && next.HasSiteChanges() {
		return fmt.Errorf("%w: sites and clients are of format %d, in force is %d", ErrEarly, command.SitesSince, ch.meta.commandFormat())
	}

	if err := ch.recordChanges(log, m.GetChanges()); err != nil {
		return err
	}
	ch.setLog(next)
	return nil
}

// recordChanges queues the audit records for changes that continue the log before.
func (ch *change) recordChanges(before *trust.Log, changes []*warrenv1.Statement) error {
	for _, s := range changes {
		after, err := before.Amend(nil, s)
		if err != nil {
			return err
		}
		records, err := audit.Changed(before, after, s)
		if err != nil {
			return err
		}

		for _, r := range records {
			ch.queueRecord(r)
		}
		before = after
	}
	return nil
}

// hasAllChanges reports whether the log already has all the changes.
func hasAllChanges(log *trust.Log, changes []*warrenv1.Statement) bool {
	for _, s := range changes {
		var m warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &m) != nil || !log.ContainsChange(identity.HashOf(s), m.GetSequence()) {
			return false
		}
	}
	return true
}

// checkNewcomerNames refuses entries that admit a newcomer under a name that a change has assigned.
// The trust log cannot refuse them, because it must read the same for members that do not support
// changes. next is the log with the entries appended.
func checkNewcomerNames(next *trust.Log, entries []*warrenv1.Statement) error {
	if next.Changed() == 0 {
		return nil
	}

	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}
		if t := e.GetTechnician(); t != nil {
			if err := next.MistakenTechnician(t.GetKey()); err != nil {
				return err
			}
		}

		id, ok := deviceOf(e)
		if !ok || e.GetRenewal() != nil || e.GetLateRenewal() != nil {
			continue
		}
		if err := next.Mistaken(id); err != nil {
			return err
		}
	}
	return nil
}
