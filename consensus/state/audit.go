package state

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-memdb"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// queueRecord queues a record, which is added to the audit log if the command succeeds.
func (ch *change) queueRecord(r *warrenv1.AuditRecord) { ch.records = append(ch.records, r) }

// recordEntries records each entry of next from a sequence on.
func (ch *change) recordEntries(next *trust.Log, from uint64) error {
	for _, s := range next.Entries(from) {
		r, err := audit.Entry(ch.meta.log, next, s)
		if err != nil {
			return fmt.Errorf("%w: record entry: %w", ErrInvalid, err)
		}
		ch.queueRecord(r)
	}
	return nil
}

// appendAuditRecords numbers and timestamps the queued records, and appends them to the audit log.
func (ch *change) appendAuditRecords() {
	for _, r := range ch.records {
		r.Sequence = ch.meta.audit.Size()
		r.Time = ch.now.UnixMilli()
		r.Revision = ch.meta.revision
		if ch.meta.commandFormat() < command.RecoverySince {
			ch.meta.audit = ch.meta.audit.Append(audit.Encode(r))
		} else {
			ch.meta.audit = ch.meta.audit.AppendRetaining(audit.Encode(r), ch.now)
		}
	}
}

// sessionNotesSince is the first format in which devices note events within a session. A controller
// that does not know such notes would refuse a command that the others accept.
const sessionNotesSince = 3

// recordNotes adds one device's signed notes to the audit log, each note once. If the log already
// has all of them, it succeeds and changes nothing.
func (ch *change) recordNotes(m *warrenv1.AuditNoted) error {
	if n := len(m.GetNotes()); n == 0 || n > audit.MaxNotes {
		return fmt.Errorf("%w: %d notes, want 1 to %d", ErrInvalid, n, audit.MaxNotes)
	}

	var row chainRow
	for i, s := range m.GetNotes() {
		n, err := audit.OpenNote(s, ch.meta.log.Mesh())
		if err != nil {
			return err
		}
		if n.Act == warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED && ch.meta.commandFormat() < sessionNotesSince {
			return fmt.Errorf("%w: a note of what happened within a session is of format %d", ErrEarly, sessionNotesSince)
		}

		if i == 0 {
			if row, err = ch.chainOf(n.Device); err != nil {
				return err
			}
		}
		if n.Device != row.node {
			return fmt.Errorf("%w: notes of two devices", ErrInvalid)
		}

		next, known, missing, restarted, err := row.chain.Next(n)
		if err != nil {
			return err
		}
		if known {
			continue
		}

		next.Record = ch.meta.audit.Size() + uint64(len(ch.records))
		row.chain = next
		ch.queueRecord(audit.Noted(ch.meta.log, n, missing, restarted))
	}

	if len(ch.records) == 0 {
		return nil
	}
	if err := ch.chargeNotes(&row, len(ch.records)); err != nil {
		return err
	}
	ch.putRow(tableChains, &row)
	return nil
}

// chainOf returns the position of a member's chain of notes, or a new chain. It refuses a revoked
// member.
func (ch *change) chainOf(id identity.NodeID) (chainRow, error) {
	d, ok := ch.meta.log.Device(id)
	switch {
	case !ok:
		return chainRow{}, fmt.Errorf("%w: machine %s is not in the mesh", ErrUnknown, id.Short())
	case d.Revoked:
		return chainRow{}, fmt.Errorf("%w: machine %s", ErrRevoked, d.Name)
	}

	if row := getRow[chainRow](ch.txn, tableChains, byID, id.String()); row != nil {
		return *row, nil
	}

	if ch.meta.chains >= MaxChains {
		return chainRow{}, fmt.Errorf("%w: chains of %d devices", ErrFull, ch.meta.chains)
	}
	ch.meta.chains++
	return chainRow{ID: id.String(), node: id}, nil
}

func (v View) marshalAudit(txn *memdb.Txn) *warrenv1.AuditSnapshot {
	log := v.meta.audit
	if log.Size() == 0 {
		return nil
	}

	m := log.Snapshot()
	for _, row := range listRows[chainRow](txn, tableChains, byID) {
		c := ChainMessage(row.node, row.chain)
		if !row.due.IsZero() {
			c.Due = row.due.UnixMilli()
		}
		m.Chains = append(m.Chains, c)
	}
	return m
}

// ChainMessage converts a device's chain of notes to the message in which it is sent and stored.
func ChainMessage(device identity.NodeID, c audit.Chain) *warrenv1.NoteChain {
	return &warrenv1.NoteChain{
		Device: device[:], Chain: c.Number, Sequence: c.Sequence, Head: c.Head[:], Record: c.Record,
	}
}

// restoreAudit restores the audit log from a snapshot. A snapshot of format 1 has none, and the log
// then begins with the next command.
func (ch *change) restoreAudit(m *warrenv1.AuditSnapshot) error {
	log, err := audit.FromSnapshot(m)
	if err != nil {
		return err
	}

	ch.meta.audit = log
	for _, c := range m.GetChains() {
		if err := ch.restoreChain(c); err != nil {
			return err
		}
	}
	return nil
}

func (ch *change) restoreChain(m *warrenv1.NoteChain) error {
	row := chainRow{chain: audit.Chain{Number: m.GetChain(), Sequence: m.GetSequence(), Record: m.GetRecord()}}
	validSizes := len(m.GetDevice()) == len(row.node) && len(m.GetHead()) == len(row.chain.Head)
	validPosition := m.GetChain() != 0 && m.GetSequence() != 0 && m.GetRecord() < ch.meta.audit.Size()
	if !validSizes || !validPosition || !validTime(m.GetDue()) {
		return errors.New("a chain of notes that cannot be one")
	}

	copy(row.node[:], m.GetDevice())
	copy(row.chain.Head[:], m.GetHead())
	row.ID = row.node.String()
	if m.GetDue() != 0 {
		row.due = unixMilli(m.GetDue())
	}

	if _, ok := ch.meta.log.Device(row.node); !ok || getRow[chainRow](ch.txn, tableChains, byID, row.ID) != nil {
		return fmt.Errorf("chain of notes of machine %s, which is not in the mesh, or twice", row.node.Short())
	}

	ch.meta.chains++
	if ch.meta.chains > MaxChains {
		return fmt.Errorf("over %d chains of notes", MaxChains)
	}
	ch.putRow(tableChains, &row)
	return nil
}
