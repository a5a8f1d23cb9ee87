package statetest

import (
	"cmp"
	"crypto/ed25519"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
)

// Rows signs a batch of rows for the register. The table defaults to "people", and the cause to
// "edit".
func (m *Mesh) Rows(key ed25519.PrivateKey, d rows.Draft) *warrenv1.RowsChanged {
	m.TB.Helper()
	d.Table = cmp.Or(d.Table, "people")
	d.Cause = cmp.Or(d.Cause, "edit")
	d.Change = cmp.Or(d.Change, rows.NewID())

	batch, err := d.Sign(m.Log().Mesh(), key)
	if err != nil {
		m.TB.Fatal(err)
	}
	return &warrenv1.RowsChanged{Batches: []*warrenv1.SignedRows{batch}}
}
