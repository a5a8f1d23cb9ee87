package state

import (
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/rows"
)

// Rows returns the rows of the register, the list of hardware, software and services.
func (v View) Rows() rows.Set { return v.meta.register }

// changeRows stores the next versions of rows. A repeated command succeeds and changes nothing.
func (tx *transaction) changeRows(m *warrenv1.RowsChanged) error {
	before := tx.meta.register
	set, added, err := before.Put(m.GetBatches(), tx.meta.log, tx.now, tx.roomForRows())
	for _, batch := range added {
		header, _ := rows.Claimed(batch) // the header, which Put has verified
		tx.queueAuditRecord(audit.Rows(tx.meta.log, header, batch.GetBatch()))
	}

	tx.meta.register = set
	tx.dirty = len(added) > 0
	return err
}

// roomForRows returns how many bytes the register may take. It may grow until the whole state
// reaches the share of the size limit for rows.
func (tx *transaction) roomForRows() int {
	return tx.sizeLimit/allEighths*eighthsForRows - (tx.meta.totalSize() - tx.meta.register.Size())
}
