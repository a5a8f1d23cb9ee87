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

// The audit log is a list of "records" of what has happened in the mesh. Most come from the
// commands that the controllers apply. Others come from "notes": a device's signed reports of its
// sessions. Each device links its notes in a hash chain, so that gaps show, and a chainRow
// remembers how far that chain has come. Some rules depend on the mesh's "format", a number that
// rises only once all controllers support it, so that they all behave alike.

// queueAuditRecord queues a record, which is added to the audit log if the command succeeds.
func (tx *transaction) queueAuditRecord(r *warrenv1.AuditRecord) {
	tx.auditRecords = append(tx.auditRecords, r)
}

// recordEntries queues a record for each entry of the trust log next, from a sequence on.
func (tx *transaction) recordEntries(next *trust.Log, from uint64) error {
	for _, s := range next.Entries(from) {
		r, err := audit.Entry(tx.meta.log, next, s)
		if err != nil {
			return fmt.Errorf("%w: record entry: %w", ErrInvalid, err)
		}
		tx.queueAuditRecord(r)
	}
	return nil
}

// appendAuditRecords numbers and timestamps the queued records, and appends them to the audit log.
func (tx *transaction) appendAuditRecords() {
	for _, r := range tx.auditRecords {
		r.Sequence = tx.meta.audit.Size()
		r.Time = tx.now.UnixMilli()
		r.Revision = tx.meta.revision
		// A full log drops its oldest records. Newer formats retain those that are not routine.
		if tx.meta.commandFormat() < command.RecoverySince {
			tx.meta.audit = tx.meta.audit.Append(audit.Encode(r))
		} else {
			tx.meta.audit = tx.meta.audit.AppendRetaining(audit.Encode(r), tx.now)
		}
	}
}

// sessionNotesSince is the first format in which devices note events within a session. A controller
// that does not know such notes would refuse a command that the others accept.
const sessionNotesSince = 3

// recordNotes adds one device's signed notes to the audit log, each note once. If the log already
// has all of them, it succeeds and changes nothing.
func (tx *transaction) recordNotes(m *warrenv1.AuditNoted) error {
	if n := len(m.GetNotes()); n == 0 || n > audit.MaxNotes {
		return fmt.Errorf("%w: %d notes, want 1 to %d", ErrInvalid, n, audit.MaxNotes)
	}

	var row chainRow
	for i, s := range m.GetNotes() {
		n, err := audit.OpenNote(s, tx.meta.log.Mesh())
		if err != nil {
			return err
		}
		if n.Act == warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED && tx.meta.commandFormat() < sessionNotesSince {
			return fmt.Errorf("%w: a note of what happened within a session is of format %d", ErrEarly, sessionNotesSince)
		}

		if i == 0 {
			if row, err = tx.chainOf(n.Device); err != nil {
				return err
			}
		}
		if n.Device != row.node {
			return fmt.Errorf("%w: notes of two devices", ErrInvalid)
		}

		// Advance the chain. The record states if notes were lost, or the device began a new chain.
		next, isDuplicate, missing, restarted, err := row.chain.Next(n)
		if err != nil {
			return err
		}
		if isDuplicate {
			continue
		}

		next.Record = tx.meta.audit.Size() + uint64(len(tx.auditRecords)) // the number that the queued record will get
		row.chain = next
		tx.queueAuditRecord(audit.Noted(tx.meta.log, n, missing, restarted))
	}

	if len(tx.auditRecords) == 0 {
		return nil
	}
	if err := tx.chargeNotes(&row, len(tx.auditRecords)); err != nil { // the device's rate limit
		return err
	}
	tx.putRow(tableChains, &row)
	return nil
}

// chainOf returns the position of a member's chain of notes, or a new chain. It refuses a revoked
// member.
func (tx *transaction) chainOf(id identity.NodeID) (chainRow, error) {
	d, ok := tx.meta.log.Device(id)
	switch {
	case !ok:
		return chainRow{}, fmt.Errorf("%w: machine %s is not in the mesh", ErrUnknown, id.Short())
	case d.Revoked:
		return chainRow{}, fmt.Errorf("%w: machine %s", ErrRevoked, d.Name)
	}

	if row := getRow[chainRow](tx.txn, tableChains, byID, id.String()); row != nil {
		return *row, nil
	}

	if tx.meta.chains >= MaxChains {
		return chainRow{}, fmt.Errorf("%w: chains of %d devices", ErrFull, tx.meta.chains)
	}
	tx.meta.chains++
	return chainRow{ID: id.String(), node: id}, nil
}

// marshalAudit returns the audit log and the devices' chains for a snapshot, or nil if it is empty.
func (v View) marshalAudit(txn *memdb.Txn) *warrenv1.AuditSnapshot {
	log := v.meta.audit
	if log.Size() == 0 {
		return nil
	}

	m := log.Snapshot()
	for _, row := range listRows[chainRow](txn, tableChains, byID) {
		c := ChainMessage(row.node, row.chain)
		if !row.emptyAt.IsZero() {
			c.Due = row.emptyAt.UnixMilli()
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

// restoreAudit restores the audit log from a snapshot. The oldest snapshots have none, and the log
// then begins with the next command.
func (tx *transaction) restoreAudit(m *warrenv1.AuditSnapshot) error {
	log, err := audit.FromSnapshot(m)
	if err != nil {
		return err
	}

	tx.meta.audit = log
	for _, c := range m.GetChains() {
		if err := tx.restoreChain(c); err != nil {
			return err
		}
	}
	return nil
}

func (tx *transaction) restoreChain(m *warrenv1.NoteChain) error {
	row := chainRow{chain: audit.Chain{Number: m.GetChain(), Sequence: m.GetSequence(), Record: m.GetRecord()}}
	validSizes := len(m.GetDevice()) == len(row.node) && len(m.GetHead()) == len(row.chain.Head)
	validPosition := m.GetChain() != 0 && m.GetSequence() != 0 && m.GetRecord() < tx.meta.audit.Size()
	if !validSizes || !validPosition || !validTime(m.GetDue()) {
		return errors.New("a chain of notes that cannot be one")
	}

	copy(row.node[:], m.GetDevice())
	copy(row.chain.Head[:], m.GetHead())
	row.ID = row.node.String()
	if m.GetDue() != 0 {
		row.emptyAt = unixMilli(m.GetDue())
	}

	if _, ok := tx.meta.log.Device(row.node); !ok || getRow[chainRow](tx.txn, tableChains, byID, row.ID) != nil {
		return fmt.Errorf("chain of notes of machine %s, which is not in the mesh, or twice", row.node.Short())
	}

	tx.meta.chains++
	if tx.meta.chains > MaxChains {
		return fmt.Errorf("over %d chains of notes", MaxChains)
	}
	tx.putRow(tableChains, &row)
	return nil
}
