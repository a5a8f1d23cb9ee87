package export

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/node/fault"
)

// maxCells bounds the memory of an export in which many rows have extra fields of their own.
const maxCells = 4 * sheet.MaxCells

// File has rows of one table in the format "csv" or "xlsx".
func File(b *book.Book, rows []*book.Row, table book.Table, format string) ([]byte, error) {
	if format != "csv" && format != "xlsx" {
		return nil, fault.New(fault.Invalid, "%.20q is no format of an export", format).Try("csv or xlsx")
	}
	fields := slices.Concat(table.Fields, extraFields(table, rows))
	if len(fields)*len(rows) > maxCells {
		return nil, fault.New(fault.Invalid, "%d rows with %d different fields are too many for one file", len(rows), len(fields)).
			Try("one customer at a time, or a search")
	}
	out := sheet.Table{Name: table.Name, Columns: []sheet.Column{{Heading: "id"}, {Heading: "customer"}}}
	places := map[string]int{}
	for i, f := range fields {
		places[f.Key] = i
		out.Columns = append(out.Columns, sheet.Column{Heading: f.Key, Kind: kindOf(f)})
	}
	names := namesIn(b)
	for _, r := range rows {
		cells := make([]string, len(out.Columns))
		cells[0], cells[1] = r.ID.String(), cmp.Or(r.Customer, "-")
		for key, text := range r.All() {
			i := places[key]
			if fields[i].IsLink() {
				text = names.links(r, fields[i], b.Linked(r, key))
			}
			cells[2+i] = text
		}
		out.Rows = append(out.Rows, cells)
	}
	if format == "csv" {
		return out.CSV(), nil
	}
	return out.XLSX()
}

func extraFields(table book.Table, rows []*book.Row) (out []book.Field) {
	keys := map[string]bool{}
	for _, r := range rows {
		for key := range r.All() {
			keys[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if f, known := table.Field(key); !known {
			out = append(out, f)
		}
	}
	return out
}

func kindOf(f book.Field) sheet.Kind {
	switch f.Type {
	case book.Date:
		return sheet.Date
	case book.Money, book.Number:
		return sheet.Number
	default:
		return sheet.Text
	}
}

// word is one by which Book.Find finds rows of a customer, in one table or in all.
type word struct{ customer, table, folded string }

// names has the one row that a word finds, or nil where it fits several.
type names map[word]*book.Row

func namesIn(b *book.Book) names {
	n := names{}
	for r := range b.Rows("") {
		for _, text := range [...]string{r.Get("name"), r.Get("tag"), r.Get("serial"), r.Get("email"), r.Facts.GetName()} {
			if text = book.Fold(text); text == "" {
				continue
			}
			for _, w := range [...]word{{r.Customer, r.Table, text}, {r.Customer, "", text}} {
				if other, taken := n[w]; !taken {
					n[w] = r
				} else if other != r {
					n[w] = nil
				}
			}
		}
	}
	return n
}

// links writes the rows that a field of r links to.
func (n names) links(r *book.Row, f book.Field, linked []*book.Row) string {
	links := make([]sheet.Link, len(linked))
	for i, to := range linked {
		name := to.Name()
		found, own := n[word{r.Customer, f.To, book.Fold(name)}]
		if !own && f.To != book.Vendors { // an import finds a vendor by name only among its customer's
			found = n[word{"", f.To, book.Fold(name)}]
		}
		_, likeID := book.ParseID(name)
		links[i].Name = name
		if found != to || likeID || strings.ContainsAny(name, ",;[\n") {
			links[i].ID = to.ID.String()
		}
	}
	slices.SortStableFunc(links, func(a, b sheet.Link) int { return book.CompareText(a.Name, b.Name) })
	return sheet.JoinLinks(links)
}
