package export

import (
	"slices"
	"strings"
	"testing"

	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/store/storetest"
)

// exported returns the cells of each line by their headings.
func exported(t *testing.T, b *book.Book, table, format string) (headings []string, lines []map[string]string) {
	t.Helper()
	rows, _ := b.Select(book.Query{Table: table})
	data, err := Encode(b, rows, b.Table(table), format)
	if err != nil {
		t.Fatal(err)
	}
	f, err := sheet.Read(data)
	if err != nil || f.Format != format {
		t.Fatalf("%v, %v", f, err)
	}
	for _, c := range f.Sheets[0].Lines[0].Cells {
		headings = append(headings, c.Text)
	}
	for _, l := range f.Sheets[0].Lines[1:] {
		cells := map[string]string{}
		for i, heading := range headings {
			cells[heading] = l.Cell(i).WithCurrency()
		}
		lines = append(lines, cells)
	}
	return headings, lines
}

func TestAnExportHasEveryValueAndFindsEveryLinkAgain(t *testing.T) {
	w := storetest.New(t, "acme")
	id := func(table, customer string, fields ...string) string {
		return w.AddRow(table, customer, fields...).ID.String()
	}
	ann, _ := id(book.People, "acme", "name", "Ann"), id(book.People, "acme", "name", "ANN")
	telecom, shadowed := id(book.Vendors, "", "name", "Telecom"), id(book.Vendors, "", "name", "Cloud")
	cloud, odd := id(book.Vendors, "acme", "name", "Cloud"), id(book.Contracts, "acme", "name", "Fibre; backup, 2")
	id(book.Components, "", "name", "a", "tag", "000417", "bought", "2024-02-29", "cost", "JPY 1200", "note", "=1\n- two", "Room", "'+1")
	id(book.Components, "acme", "name", "b", "holder", ann, "vendor", telecom, "needs", strings.Join([]string{cloud, shadowed, odd, book.ID(7).String()}, " "))
	b := w.Book()

	for _, format := range []string{"csv", "xlsx"} {
		headings, lines := exported(t, b, book.Components, format)
		if len(lines) != 2 || !slices.Equal(headings[:3], []string{"id", "customer", "name"}) || headings[len(headings)-1] != "Room" {
			t.Fatalf("%s: %q, %q", format, headings, lines)
		}
		if got, want := lines[0]["customer"]+"|"+lines[1]["customer"]+"|"+lines[1]["vendor"]+"|"+lines[1]["holder"], "-|acme|Telecom ["+telecom+"]|Ann ["+ann+"]"; got != want {
			t.Errorf("%s: %s, want %s", format, got, want)
		}
		for _, cells := range lines {
			r, err := b.Find(book.Scope{}, book.Components, cells["id"])
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range headings[2:] {
				f, _ := b.Table(r.Table).Field(key)
				want, got := r.Get(key), cells[key]
				if f.IsLink() {
					var linked, found []book.ID
					for _, to := range b.Linked(r, key) {
						linked = append(linked, to.ID)
					}
					for _, l := range sheet.SplitLinks(got) {
						if l.ID == "" {
							l.ID = l.Name
						}
						if to, err := b.FindLink(r.Customer, f, l.ID); err == nil {
							found = append(found, to.ID)
						}
					}
					want, got = book.JoinIDs(linked...), book.JoinIDs(found...)
				}
				if got != want {
					t.Errorf("%s: the %s of %s is %q, want %q", format, key, r.Name(), cells[key], want)
				}
			}
		}
		if headings, lines := exported(t, b, book.Loans, format); len(lines) != 0 || !slices.Contains(headings, "due") {
			t.Errorf("%s: an empty table is %q, %q", format, headings, lines)
		}
	}
	if _, err := Encode(b, nil, b.Table(book.Loans), "ods"); err == nil {
		t.Error("an unknown format is written")
	}
}
