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

// The trust log has two chains of signed statements. "Entries" admit members, and "changes" later
// edit their records (name, tags and so on) and the sites. Log.Amend verifies and appends changes.

// changeMembers applies signed changes of members' records, all or none. If the log already has all
// of them, it succeeds and changes nothing.
func (tx *transaction) changeMembers(m *warrenv1.MembersChanged) error {
	log := tx.meta.log
	if len(m.GetChanges()) == 0 || len(m.GetChanges()) > MaxEntries {
		return fmt.Errorf("%w: %d changes, want 1 to %d", ErrInvalid, len(m.GetChanges()), MaxEntries)
	}
	if hasAllChanges(log, m.GetChanges()) {
		return nil
	}

	// The command may bring entries too, which go first.
	if len(m.GetEntries()) > 0 {
		if err := tx.appendEntries(&warrenv1.EntriesAppended{Entries: m.GetEntries()}); err != nil {
			return err
		}
		log = tx.meta.log
	}

	// Amend checks each signer against the log as it was at signing. Passing the current log makes
	// it also catch a signer who has been revoked since.
	next, err := log.Amend(log, m.GetChanges()...)
	if err != nil {
		return err
	}
	// Sites wait until the mesh has moved to a command format that includes them.
	if tx.meta.commandFormat() < command.SitesSince && next.HasSiteChanges() {
		return fmt.Errorf("%w: sites and clients are of format %d, in force is %d", ErrEarly, command.SitesSince, tx.meta.commandFormat())
	}

	if err := tx.recordChanges(log, m.GetChanges()); err != nil {
		return err
	}
	tx.setLog(next)
	return nil
}

// recordChanges queues the audit records for changes that are verified already. It replays them one
// by one on the log before, since each record describes the difference that its change made.
func (tx *transaction) recordChanges(before *trust.Log, changes []*warrenv1.Statement) error {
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
			tx.queueAuditRecord(r)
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
	if changeCount := next.Changed(); changeCount == 0 {
		return nil
	}

	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}
		if t := e.GetTechnician(); t != nil {
			if clash := next.MistakenTechnician(t.GetKey()); clash != nil {
				return clash
			}
		}

		id, ok := deviceOf(e)
		if !ok || e.GetRenewal() != nil || e.GetLateRenewal() != nil { // not a new machine
			continue
		}
		if clash := next.Mistaken(id); clash != nil {
			return clash
		}
	}
	return nil
}
