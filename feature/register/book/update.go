package book

import (
	"maps"
	"slices"
	"sync"

	"warren/consensus/rows"
)

// maxUpdates is the number of changed rows from which a new Book is as quick.
const maxUpdates = 1000

// Updated is the Book of newer rows with the same devices, rights and joins. It takes a
// fraction of the time of New, and is nil where a change may affect other rows.
func (b *Book) Updated(signed rows.Set) *Book {
	c := *b.contents
	c.signed = signed
	c.rows = append(make([]Row, 0, len(b.rows)+1), b.rows...)
	c.places = maps.Clone(b.places)
	var changed []int32
	for id := range signed.Differing(b.signed) {
		history, before := signed.History(id), b.signed.History(id)
		if len(history) == 0 || history[0].Removed() || history[0].Table == Loans || len(changed) == maxUpdates {
			return nil
		}
		r := RowOf(id, history[0])
		i, known := c.places[id]
		switch {
		case !c.Rights.Read.Has(r.Customer):
			continue
		case known && len(before) > 0 && !before[0].Removed() && c.rows[i].Customer == r.Customer && c.rows[i].Table == r.Table &&
			r.Get("serial") == c.rows[i].Get("serial") && r.Get("device") == c.rows[i].Get("device"):
			r.Facts = c.rows[i].Facts
			c.rows[i] = r
		case !known && len(before) == 0 && r.Get("device") == "" && r.Get("serial") == "":
			i = int32(len(c.rows))
			c.places[id] = i
			c.rows = append(c.rows, r)
		default:
			return nil
		}
		changed = append(changed, i)
	}
	words := slices.Grow(slices.Clone(b.words()), len(changed))[:len(c.rows)]
	for _, i := range changed {
		words[i] = wordsOf(&c.rows[i])
	}
	next := &Book{contents: &c}
	c.backlinks, c.words = sync.OnceValue(next.findBacklinks), func() []wordHashes { return words }
	return next
}
