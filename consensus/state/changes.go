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

// amend changes members' records, all or none. Changes that are there already,
// all of them, are a success that changes nothing.
func (ch *change) amend(m *warrenv1.MembersChanged) error {
	log := ch.meta.log
	if len(m.GetChanges()) == 0 || len(m.GetChanges()) > MaxEntries {
		return fmt.Errorf("%w: %d changes, want 1 to %d", ErrInvalid, len(m.GetChanges()), MaxEntries)
	}
	if changed(log, m.GetChanges()) {
		return nil
	}
	if len(m.GetEntries()) > 0 {
		if err := ch.appendEntries(&warrenv1.EntriesAppended{Entries: m.GetEntries()}); err != nil {
			return err
		}
		log = ch.meta.log
	}
	// Who is revoked here signs no more, on whichever entry.
	next, err := log.Amend(log, m.GetChanges()...)
	if err != nil {
		return err
	}
	if ch.meta.commands() < command.SitesSince && next.HasSiteChanges() {
		return fmt.Errorf("%w: sites and clients are of format %d, in force is %d", ErrEarly, command.SitesSince, ch.meta.commands())
	}
	if err := ch.recordChanges(log, m.GetChanges()); err != nil {
		return err
	}
	ch.grow(next)
	return nil
}

// recordChanges records each of the changes that follow those of before.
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
			ch.record(r)
		}
		before = after
	}
	return nil
}

// changed reports whether the log has all the changes already.
func changed(log *trust.Log, changes []*warrenv1.Statement) bool {
	for _, s := range changes {
		var m warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &m) != nil || !log.ContainsChange(identity.HashOf(s), m.GetSequence()) {
			return false
		}
	}
	return true
}

// unmistaken refuses newcomers a name that a change gave to somebody. The log
// cannot: it reads the same for who knows nothing of changes. next has the
// entries.
func unmistaken(next *trust.Log, entries []*warrenv1.Statement) error {
	if next.Changed() == 0 {
		return nil
	}
	for _, s := range entries {
		e, err := entryIn(s)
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
