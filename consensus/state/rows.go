package state

import (
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/rows"
)

// Rows returns the rows of the register, the list of hardware, software and services.
func (v View) Rows() rows.Set { return v.meta.register }

// changeRows stores the next versions of rows. A repeated command succeeds and changes nothing.
func (ch *change) changeRows(m *warrenv1.RowsChanged) error {
	before := ch.meta.register
	// The register may grow until the whole state reaches the share of the size limit for rows.
	maxSize := ch.sizeLimit/allEighths*eighthsForRows - (ch.meta.totalSize() - before.Size())
	set, added, err := before.Put(m.GetBatches(), ch.meta.log, ch.now, maxSize)
	for _, batch := range added {
		h, _ := rows.Claimed(batch)
		ch.queueRecord(audit.Rows(ch.meta.log, h, batch.GetBatch()))
	}

	ch.meta.register = set
	ch.dirty = len(added) > 0
	return err
}
