package book

import (
	"strings"

	registerv1 "warren/api/warren/register/v1"
)

// Message converts a row to its message in the local API. It returns nil for a nil row.
func (b *Book) Message(r *Row) *registerv1.Row {
	if r == nil {
		return nil
	}

	message := &registerv1.Row{
		Id: r.ID.String(), Table: r.Table, Customer: r.Customer, Name: r.Name(), Fields: r.Map(), Names: map[string]string{},
		Revision: r.Revision, Facts: r.Facts, Automatic: r.Automatic,
	}
	if r.Batch != nil {
		message.Time = r.Batch.Time.UnixMilli()
		message.Author = r.Batch.Author
	}

	for key := range b.Links(r) {
		for _, id := range r.IDs(key) {
			if target := b.Row(id); target != nil && MayLink(r.Customer, target) {
				message.Names[id.String()] = target.Name()
			}
		}
	}
	return message
}

// DisplayValue returns a field's value as people read it, with the names of linked rows in place of
// their IDs.
func (b *Book) DisplayValue(r *Row, key string) string {
	if f, _ := b.tables[r.Table].Field(key); !f.IsLink() {
		return r.Get(key)
	}

	var names []string
	for _, target := range b.Linked(r, key) {
		names = append(names, target.Name())
	}
	return strings.Join(names, ", ")
}
