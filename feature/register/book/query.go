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
	// Table is empty for all.
	Table string
	// Search is words that must all occur in a row's values, its facts or the names that it links to.
	// Letter case and diacritics do not count.
	Search string
	// Where is fields that must have these values, as people type them. An empty value asks
	// for an empty field.
	Where map[string]string
	// Sort is a field's key, or empty for the name. Empty fields come last.
	Sort       string
	Descending bool
}

// Select gives the rows that a query asks for.
func (b *Book) Select(q Query) ([]*Row, error) {
	var tests []func(*Row) bool
	for key, text := range q.Where {
		test, err := b.where(q, key, text)
		if err != nil {
			return nil, err
		}
		tests = append(tests, test)
	}
	if test := b.search(q.Search); test != nil {
		tests = append(tests, test)
	}
	var found []*Row
	for r := range b.In(q.Scope, q.Table) {
		if !slices.ContainsFunc(tests, func(test func(*Row) bool) bool { return !test(r) }) {
			found = append(found, r)
		}
	}
	b.sort(found, q)
	return found, nil
}

func (b *Book) where(q Query, key, text string) (func(*Row) bool, error) {
	f, _ := b.tables[q.Table].Field(key)
	switch {
	case Clean(text) == "":
		return func(r *Row) bool { return r.Get(key) == "" }, nil
	case key == "device": // also a row that is matched by its serial number
		return func(r *Row) bool { return r.Facts.GetDevice() == text }, nil
	case f.IsLink():
		to, err := b.Find(Scope{}, f.To, text)
		if err != nil && q.Scope.Only {
			to, err = b.FindLink(q.Scope.Customer, f, text)
		}
		return func(r *Row) bool { return slices.Contains(b.Linked(r, key), to) }, err
	}
	want, err := f.Parse(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.60q does not fit the field %s: %w", text, key, err)
	}
	want = Fold(want)
	return func(r *Row) bool { return sameFolded(r.Get(key), want) || key == "kind" && sameFolded(r.Kind(), want) }, nil
}

func (b *Book) sort(rows []*Row, q Query) {
	type sortable struct {
		row        *Row
		name, text string
		number     int64
	}
	f, _ := b.tables[q.Table].Field(q.Sort)
	all, key := make([]sortable, len(rows)), []byte(nil)
	for i, r := range rows {
		s := sortable{row: r, name: r.Name()}
		switch {
		case q.Sort == "" || q.Sort == "name":
			s.name, s.text = "", s.name
		case f.Type == Money:
			m := r.Money(f.Key)
			s.text, s.number = m.Currency, m.Minor
		case f.Key == "kind":
			s.text = r.Kind()
		default:
			s.text = b.Shown(r, f.Key)
		}
		key = appendSortKey(key[:0], s.text)
		s.text = string(key)
		all[i] = s
	}
	slices.SortFunc(all, func(x, y sortable) int {
		order := cmp.Or(strings.Compare(x.text, y.text), cmp.Compare(x.number, y.number))
		if q.Descending || x.text == "" || y.text == "" { // an empty field is the least, and so comes last
			order = -order
		}
		if order != 0 {
			return order
		}
		return cmp.Or(CompareText(x.name, y.name), cmp.Compare(x.row.ID, y.row.ID))
	})
	for i, s := range all {
		rows[i] = s.row
	}
}

// CompareText orders without regard to letter case, and numbers by their value: pc-9, PC-10.
func CompareText(a, b string) int {
	var x, y [64]byte
	return bytes.Compare(appendSortKey(x[:0], a), appendSortKey(y[:0], b))
}

// appendSortKey appends text in lower case, with the length of each number before its digits.
func appendSortKey(out []byte, text string) []byte {
	for text != "" {
		if digits := leadingDigits(text); digits != "" {
			number := strings.TrimLeft(digits, "0")
			out = append(append(out, '0', byte(min(len(number), 255))), number...)
			text = text[len(digits):]
			continue
		}
		r, n := utf8.DecodeRuneInString(text)
		out, text = utf8.AppendRune(out, unicode.ToLower(r)), text[n:]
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
