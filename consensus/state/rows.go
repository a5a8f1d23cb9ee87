package state

import (
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/rows"
)

// Rows are the rows of the register.
func (v View) Rows() rows.Set { return v.meta.register }

// changeRows takes the next versions of rows. The same again is a success that changes nothing.
func (ch *change) changeRows(m *warrenv1.RowsChanged) error {
	before := ch.meta.register
	room := ch.bound/whole*forRows - (ch.meta.total() - before.Size())
	set, added, err := before.Put(m.GetBatches(), ch.meta.log, ch.now, room)
	for _, batch := range added {
		h, _ := rows.Claimed(batch)
		ch.record(audit.Rows(ch.meta.log, h, batch.GetBatch()))
	}
	ch.meta.register = set
	ch.dirty = len(added) > 0
	return err
}
