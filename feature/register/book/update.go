package book

import (
	"maps"
	"slices"
	"sync"

	"warren/consensus/rows"
)

// maxUpdates is the most changed rows that Updated accepts. With more, making a new Book is as
// quick.
const maxUpdates = 1000

// Updated returns the Book for newer signed rows, with the same devices, rights and joins as b. It
// takes a fraction of the time of New. It returns nil if a change may affect other rows or too many
// rows have changed; the caller then makes a new Book.
func (b *Book) Updated(signed rows.Set) *Book {
	c := *b.contents
	c.signed = signed
	c.rows = append(make([]Row, 0, len(b.rows)+1), b.rows...)
	c.indexByID = maps.Clone(b.indexByID)

	var changed []int32
	for id := range signed.Differing(b.signed) {
		history := signed.History(id)
		// A removed row or a changed loan may alter which component stands for a device.
		needsRebuild := len(history) == 0 || history[0].Removed() || history[0].Table == Loans
		if needsRebuild || len(changed) == maxUpdates {
			return nil
		}

		r := RowOf(id, history[0])
		if !c.Rights.Read.Has(r.Customer) {
			continue
		}

		oldHistory := b.signed.History(id)
		existed := len(oldHistory) > 0 && !oldHistory[0].Removed()
		i, isIndexed := c.indexByID[id]
		switch {
		// The row was edited, and still stands for the same device, if any.
		case isIndexed && existed && matchSameDevices(&c.rows[i], &r):
			r.Facts = c.rows[i].Facts
			c.rows[i] = r
		case !isIndexed && len(oldHistory) == 0 && r.Get("device") == "" && r.Get("serial") == "": // a new row that can match no device
			i = int32(len(c.rows))
			c.indexByID[id] = i
			c.rows = append(c.rows, r)
		default:
			return nil
		}
		changed = append(changed, i)
	}

	hashes := slices.Grow(slices.Clone(b.nameHashes()), len(changed))[:len(c.rows)]
	for _, i := range changed {
		hashes[i] = hashNames(&c.rows[i])
	}

	next := &Book{contents: &c}
	c.backlinks = sync.OnceValue(next.findBacklinks)
	c.nameHashes = func() []nameHashes { return hashes }
	return next
}

// matchSameDevices reports whether two versions of a row match the same devices. It compares every
// field that addDevices uses.
func matchSameDevices(a, b *Row) bool {
	sameTableAndCustomer := a.Customer == b.Customer && a.Table == b.Table
	return sameTableAndCustomer && a.Get("serial") == b.Get("serial") && a.Get("device") == b.Get("device")
}
