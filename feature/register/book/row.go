package book

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/rows"
)

// ID identifies a row or a change.
type ID = rows.ID

// ParseID parses an ID in the form that ID.String returns.
func ParseID(text string) (ID, bool) { return rows.ParseID(text) }

// Row is one version of a row. The rows that a Book returns are shared, and must not be changed.
type Row struct {
	ID              ID
	Table, Customer string
	Fields
	// Revision is 0 for a row that was never written.
	Revision uint32
	// Automatic says that nobody has typed the row: it stands for a device, and its Fields are
	// copied from the device's facts.
	Automatic bool
	// Removed marks the version that removed the row. A Book has such versions only in its History.
	Removed bool
	// Batch says who wrote this version, and when. It is nil for a row that nobody has written.
	Batch *rows.Batch
	// Facts describe the device that a component stands for. They are nil for any other row.
	Facts *registerv1.Facts
}

// NewRow returns an empty row that has not been written yet. Other rows of the same change can link
// to its ID.
func NewRow(table, customer string) *Row {
	return &Row{ID: rows.NewID(), Table: table, Customer: customer}
}

// RowOf converts a signed version to a Row without facts.
func RowOf(id ID, v rows.Version) Row {
	return Row{ID: id, Table: v.Table, Customer: v.Customer, Fields: Fields(v.Text()), Revision: v.Revision, Removed: v.Removed(), Batch: v.Batch}
}

// Name returns the name under which lists show the row. It is never empty.
func (r *Row) Name() string {
	if name := r.Get("name"); name != "" {
		return name
	}
	return cmp.Or(r.Facts.GetName(), r.Get("tag"), r.Get("serial"), r.Get("email"), r.Get("model"), r.ID.String())
}

// Kind returns the kind that was typed for a component, or else the kind of its device.
func (r *Row) Kind() string { return cmp.Or(r.Get("kind"), r.Facts.GetKind()) }

// automaticID derives the ID of a device's component from the device. The ID is the same on every
// machine. Other rows can therefore link to the component before it is written, and two people who
// write it at the same time write the same row.
func automaticID(d *registerv1.Facts) ID {
	sum := sha256.Sum256([]byte("warren/component/" + d.GetCustomer() + "/" + d.GetDevice()))
	return ID(binary.BigEndian.Uint64(sum[:]))
}

// AutomaticRow returns the component of a device about which nobody has typed anything.
func AutomaticRow(d *registerv1.Facts) Row {
	return Row{ID: automaticID(d), Table: Components, Customer: d.GetCustomer(), Automatic: true, Facts: d, Fields: Fields("").With(map[string]string{
		"name": d.GetName(), "kind": d.GetKind(), "serial": d.GetSerial(), "manufacturer": d.GetManufacturer(), "model": d.GetModel(),
		"device": d.GetDevice(),
	})}
}

// Edit is the part of a change that affects one row.
type Edit struct {
	// Row is the version that the editor saw. It comes from a Book, from Book.History or from
	// NewRow.
	Row *Row
	// Fields are all the fields that the row is to have, unless Remove is set.
	Fields Fields
	Remove bool
	// Erase permanently drops the row's earlier versions.
	Erase bool
}

// Set returns the edit that sets the given values in r. The values have to be in their stored form.
func (r *Row) Set(values map[string]string) Edit { return Edit{Row: r, Fields: r.With(values)} }
