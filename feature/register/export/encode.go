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

// maxCells bounds the memory that an export takes. Each distinct extra field adds a column, so rows
// with different extra fields can make a very wide file.
const maxCells = 4 * sheet.MaxCells

// Encode returns the given rows of one table as a file in the format "csv" or "xlsx".
func Encode(b *book.Book, rows []*book.Row, table book.Table, format string) ([]byte, error) {
	if format != "csv" && format != "xlsx" {
		return nil, fault.New(fault.Invalid, "%.20q is no format of an export", format).Try("csv or xlsx")
	}
	fields := slices.Concat(table.Fields, extraFields(table, rows))
	if len(fields)*len(rows) > maxCells {
		return nil, fault.New(fault.Invalid, "%d rows with %d different fields are too many for one file", len(rows), len(fields)).
			Try("one customer at a time, or a search").Says(fault.TableTooLarge)
	}

	file := sheet.Table{Name: table.Name, Columns: []sheet.Column{{Heading: "id"}, {Heading: "customer"}}}
	indexByKey := map[string]int{}
	for i, f := range fields {
		indexByKey[f.Key] = i
		file.Columns = append(file.Columns, sheet.Column{Heading: f.Key, Kind: columnKind(f)})
	}

	names := indexNames(b)
	for _, r := range rows {
		cells := make([]string, len(file.Columns))
		cells[0] = r.ID.String()
		// "-" stands for the provider.
		cells[1] = cmp.Or(r.Customer, "-")
		for key, text := range r.All() {
			i := indexByKey[key]
			if fields[i].IsLink() {
				text = names.linkCell(r, fields[i], b.Linked(r, key))
			}
			cells[2+i] = text
		}
		file.Rows = append(file.Rows, cells)
	}

	if format == "csv" {
		return file.CSV(), nil
	}
	return file.XLSX()
}

// extraFields returns the extra fields that any of the rows has, sorted by key.
func extraFields(table book.Table, rows []*book.Row) (extras []book.Field) {
	keys := map[string]bool{}
	for _, r := range rows {
		for key := range r.All() {
			keys[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if f, known := table.Field(key); !known {
			extras = append(extras, f)
		}
	}
	return extras
}

func columnKind(f book.Field) sheet.Kind {
	switch f.Type {
	case book.Date:
		return sheet.Date
	case book.Money, book.Number:
		return sheet.Number
	default:
		return sheet.Text
	}
}

// nameKey is a name, in the form that book.Fold returns, by which Book.Find can identify a
// customer's row. table is "" for a search in all tables.
type nameKey struct{ customer, table, foldedName string }

// nameIndex maps each name to the only row that it identifies, or to nil if the name is ambiguous.
type nameIndex map[nameKey]*book.Row

func indexNames(b *book.Book) nameIndex {
	index := nameIndex{}
	for r := range b.Rows("") {
		for _, text := range [...]string{r.Get("name"), r.Get("tag"), r.Get("serial"), r.Get("email"), r.Facts.GetName()} {
			text = book.Fold(text)
			if text == "" {
				continue
			}

			for _, key := range [...]nameKey{{r.Customer, r.Table, text}, {r.Customer, "", text}} {
				if other, taken := index[key]; !taken {
					index[key] = r
				} else if other != r {
					index[key] = nil
				}
			}
		}
	}
	return index
}

// linkCell returns the text of the cell for the link field f of r, which links to targets. A link
// includes its target's ID, unless an import would find the target by its name alone.
func (index nameIndex) linkCell(r *book.Row, f book.Field, targets []*book.Row) string {
	links := make([]sheet.Link, len(targets))
	for i, target := range targets {
		name := target.Name()
		found, customerHasName := index[nameKey{r.Customer, f.To, book.Fold(name)}]
		if !customerHasName && f.To != book.Vendors { // an import finds a vendor by name only among the customer's own vendors
			found = index[nameKey{"", f.To, book.Fold(name)}]
		}

		_, looksLikeID := book.ParseID(name)
		links[i].Name = name
		// Add the ID if the name finds no row or another row, or if an import would take the name
		// for an ID or a list.
		if found != target || looksLikeID || strings.ContainsAny(name, ",;[\n") {
			links[i].ID = target.ID.String()
		}
	}

	slices.SortStableFunc(links, func(a, b sheet.Link) int { return book.CompareText(a.Name, b.Name) })
	return sheet.JoinLinks(links)
}
