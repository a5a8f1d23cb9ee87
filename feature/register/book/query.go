package book

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"warren/node/fault"
)

// Query chooses and orders rows.
type Query struct {
	Scope Scope
	// Table is empty for all tables.
	Table string
	// Search holds words that must all occur in a row's values, its facts or the names of the rows
	// that it links to. Letter case and diacritics are ignored.
	Search string
	// Where maps a field's key to the value that the field must have, written as people type it. An
	// empty value matches an empty field.
	Where map[string]string
	// Sort is the key of the field to sort by, or "" to sort by name. Empty fields come last.
	Sort       string
	Descending bool
}

// Select returns the rows that a query asks for, in the query's order.
func (b *Book) Select(q Query) ([]*Row, error) {
	var filters []func(*Row) bool
	for key, text := range q.Where {
		filter, err := b.fieldFilter(q, key, text)
		if err != nil {
			return nil, err
		}
		filters = append(filters, filter)
	}
	if filter := b.searchFilter(q.Search); filter != nil {
		filters = append(filters, filter)
	}

	var found []*Row
	for r := range b.RowsIn(q.Scope, q.Table) {
		if passesAll(r, filters) {
			found = append(found, r)
		}
	}
	b.sortRows(found, q)
	return found, nil
}

func passesAll(r *Row, filters []func(*Row) bool) bool {
	for _, passes := range filters {
		if !passes(r) {
			return false
		}
	}
	return true
}

// fieldFilter returns the filter for one entry of q.Where.
func (b *Book) fieldFilter(q Query, key, text string) (func(*Row) bool, error) {
	f, _ := b.tables[q.Table].Field(key)
	switch {
	case Clean(text) == "":
		return func(r *Row) bool { return r.Get(key) == "" }, nil
	case key == "device": // the facts also name the device of a row that was matched by its serial number
		return func(r *Row) bool { return r.Facts.GetDevice() == text }, nil
	case f.IsLink():
		// If the name is not unique in the whole register, look for it among the rows that the
		// scope's customer may link to.
		target, err := b.Find(Scope{}, f.To, text)
		if err != nil && q.Scope.OneCustomer {
			target, err = b.FindLink(q.Scope.Customer, f, text)
		}
		return func(r *Row) bool { return slices.Contains(b.Linked(r, key), target) }, err
	}

	want, err := f.Parse(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.60q does not fit the field %s: %w", text, key, err).Says(fault.BadValue, text)
	}
	want = Fold(want)
	return func(r *Row) bool { return foldsTo(r.Get(key), want) || key == "kind" && foldsTo(r.Kind(), want) }, nil
}

// sortRows orders rows in place by q.Sort, then by name, then by ID.
func (b *Book) sortRows(rows []*Row, q Query) {
	type sortable struct {
		row *Row
		// text is the sort key of the field q.Sort. name breaks ties.
		name, text string
		// number is the amount if q.Sort is a money field.
		number int64
	}

	f, _ := b.tables[q.Table].Field(q.Sort)
	entries := make([]sortable, len(rows))
	var sortKey []byte
	for i, r := range rows {
		entry := sortable{row: r, name: r.Name()}
		switch {
		case q.Sort == "" || q.Sort == "name":
			entry.text = entry.name
			entry.name = ""
		case f.Type == Money:
			m := r.Money(f.Key)
			entry.text = m.Currency
			entry.number = m.Minor
		case f.Key == "kind":
			entry.text = r.Kind()
		default:
			entry.text = b.DisplayValue(r, f.Key)
		}
		sortKey = appendSortKey(sortKey[:0], entry.text)
		entry.text = string(sortKey)
		entries[i] = entry
	}

	slices.SortFunc(entries, func(x, y sortable) int {
		order := cmp.Or(strings.Compare(x.text, y.text), cmp.Compare(x.number, y.number))
		if q.Descending || x.text == "" || y.text == "" { // reversing puts an empty field last
			order = -order
		}
		if order != 0 {
			return order
		}
		return cmp.Or(CompareText(x.name, y.name), cmp.Compare(x.row.ID, y.row.ID))
	})

	for i, entry := range entries {
		rows[i] = entry.row
	}
}

// CompareText compares texts without regard to letter case, and the numbers in them by their value,
// so that pc-9 comes before PC-10.
func CompareText(a, b string) int {
	var x, y [64]byte
	return bytes.Compare(appendSortKey(x[:0], a), appendSortKey(y[:0], b))
}

// appendSortKey appends text in lower case. It puts the length of each number before the number's
// digits, so that a comparison of bytes orders numbers by their value.
func appendSortKey(out []byte, text string) []byte {
	for text != "" {
		if digits := leadingDigits(text); digits != "" {
			number := strings.TrimLeft(digits, "0")
			out = append(out, '0', byte(min(len(number), 255)))
			out = append(out, number...)
			text = text[len(digits):]
			continue
		}
		r, n := utf8.DecodeRuneInString(text)
		out = utf8.AppendRune(out, unicode.ToLower(r))
		text = text[n:]
	}
	return out
}

func leadingDigits(text string) string {
	n := 0
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return text[:n]
}
