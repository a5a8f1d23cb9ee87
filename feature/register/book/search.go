package book

import (
	"bytes"
	"slices"

	"warren/internal/fold"
)

// searchFilter returns a filter for the rows that contain every word of text, or nil if text has no
// words. The filter reuses a buffer, so only one goroutine may call it.
func (b *Book) searchFilter(text string) func(*Row) bool {
	words := bytes.Fields(fold.Append(nil, Clean(text)))
	if len(words) == 0 {
		return nil
	}

	var rowText []byte
	return func(r *Row) bool {
		rowText = b.appendSearchable(rowText[:0], r)
		return !slices.ContainsFunc(words, func(word []byte) bool { return !bytes.Contains(rowText, word) })
	}
}

// appendSearchable appends all the text of a row that a search looks at.
func (b *Book) appendSearchable(out []byte, r *Row) []byte {
	for key, text := range r.All() {
		if startsWithID(text) {
			text = b.DisplayValue(r, key)
		}
		if key != "device" {
			out = fold.AppendSpellings(out, text)
		}
	}

	if f := r.Facts; f != nil {
		for _, text := range []string{f.GetName(), f.GetSerial(), f.GetManufacturer(), f.GetModel(), f.GetOs(), f.GetHolder(), f.GetSite()} {
			out = fold.AppendSpellings(out, text)
		}
	}
	return out
}
