package book_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
)

func names(rows []*book.Row) (out []string) {
	for _, r := range rows {
		out = append(out, r.Name())
	}
	return out
}

func TestDevicesMatchRowsBySerialNumber(t *testing.T) {
	w := storetest.New(t, "acme")
	w.Devices = []*registerv1.Facts{
		{Device: "1", Name: "laptop", Serial: "SX 4410a", Model: "reported"},
		{Device: "2", Name: "home-built", Serial: "To be filled by O.E.M."},
		{Device: "3", Name: "clone-1", Serial: "TWICE"},
		{Device: "4", Name: "clone-2", Serial: "TWICE"},
		{Device: "5", Name: "theirs", Serial: "OTHER", Customer: "acme"},
	}
	automatic := w.Book().ComponentOfDevice("1")
	user := w.AddRow(book.Decisions, "", "about", automatic.ID.String())
	typed := w.AddRow(book.Components, "", "name", "Zofia's", "serial", "sx4410A", "model", "typed")
	for _, serial := range []string{"To be filled by O.E.M.", "TWICE", "OTHER"} {
		if r := w.AddRow(book.Components, "", "serial", serial); r.Facts != nil {
			t.Errorf("the serial number %q matches %s", serial, r.Facts.GetName())
		}
	}
	b := w.Book()
	if r := b.ComponentOfDevice("1"); r.ID != typed.ID || r.Get("model") != "typed" || r.Facts.GetModel() != "reported" {
		t.Errorf("the laptop's row is %+v", r)
	}
	if got := b.FirstLinked(user, "about"); got == nil || got.ID != typed.ID {
		t.Errorf("a link to the device's component leads to %+v", got)
	}
	if got := len(slices.Collect(b.Rows(book.Components))); got != 8 {
		t.Errorf("%d components, and not 4 typed and 4 automatic ones", got)
	}
}

func TestLinksStayWithinACustomer(t *testing.T) {
	w := storetest.New(t, "acme", "globex")
	theirs, ours := w.AddRow(book.Vendors, "globex", "name", "Theirs"), w.AddRow(book.Vendors, "", "name", "Ours")
	r := w.AddRow(book.Components, "acme", "needs", book.JoinIDs(theirs.ID, ours.ID))
	b := w.Book()
	if got := b.DisplayValue(r, "needs"); got != "Ours" || len(b.Backlinks(theirs)) != 0 || len(b.Message(r).GetNames()) != 1 {
		t.Errorf("it needs %q", got)
	}
	if _, err := b.FindLink("acme", book.Field{}, theirs.ID.String()); fault.KindOf(err) != fault.NotFound {
		t.Errorf("another customer's row: %v", err)
	}
}

func TestSelect(t *testing.T) {
	w := storetest.New(t)
	zofia := w.AddRow(book.People, "", "name", "Zofia")
	w.AddRow(book.Components, "", "name", "PC-10", "cost", "EUR 90.00", "location", "MÜNCHEN", "holder", zofia.ID.String())
	w.AddRow(book.Components, "", "name", "pc-9", "cost", "EUR 100.00", "state", "in stock")
	w.AddRow(book.Components, "", "name", "pc-2", "note", "Łódź Straße Søren José Việt Αθήνα ガス")
	for _, c := range []struct {
		query book.Query
		want  string
	}{
		{book.Query{}, "pc-2 pc-9 PC-10"},
		{book.Query{Descending: true}, "PC-10 pc-9 pc-2"},
		{book.Query{Sort: "cost"}, "PC-10 pc-9 pc-2"},
		{book.Query{Sort: "cost", Descending: true}, "pc-9 PC-10 pc-2"},
		{book.Query{Search: "münchen zofia"}, "PC-10"},
		{book.Query{Search: zofia.ID.String()[3:9]}, ""},
		{book.Query{Search: "location"}, ""},
		{book.Query{Search: "munchen"}, "PC-10"},
		{book.Query{Search: "Muenchen"}, "PC-10"},
		{book.Query{Search: "Zófia"}, "PC-10"},
		{book.Query{Search: "lodz strasse soren jose viet αθηνα"}, "pc-2"},
		{book.Query{Search: "ŁÓDŹ Jose\u0301 ガス"}, "pc-2"},
		{book.Query{Search: "カス"}, ""},
		{book.Query{Where: map[string]string{"state": "In-Stock"}}, "pc-9"},
		{book.Query{Where: map[string]string{"holder": "zofia"}}, "PC-10"},
		{book.Query{Where: map[string]string{"cost": ""}}, "pc-2"},
	} {
		c.query.Table = book.Components
		found, err := w.Book().Select(c.query)
		if got := strings.Join(names(found), " "); got != c.want || err != nil {
			t.Errorf("%+v gives %q, %v; want %q", c.query, got, err, c.want)
		}
	}
}

// A Book that has followed random edits is the one that a fresh start makes.
func TestAnUpdatedBookIsLikeANewOne(t *testing.T) {
	w, random := storetest.New(t), rand.New(rand.NewPCG(1, 2))
	w.Devices = []*registerv1.Facts{{Device: "0", Name: "one", Serial: "S0"}, {Device: "1", Name: "two", Serial: "S1"}}
	contents := func(b *book.Book) map[book.ID]string {
		out := map[book.ID]string{}
		for r := range b.Rows("") {
			found, _ := b.Find(book.Scope{}, "", r.Name())
			out[r.ID] = fmt.Sprint(r.Fields, r.Revision, r.Automatic, r.Facts.GetName(), found == r, b.Row(r.ID) == r)
		}
		return out
	}
	for range 150 {
		all := append(slices.Collect(w.Book().Rows("")), book.NewRow(book.Components, ""))
		key := []string{"name", "name", "tag", "serial", "device"}[random.IntN(5)]
		e := all[random.IntN(len(all))].Set(map[string]string{key: map[string]string{"serial": "S"}[key] + fmt.Sprint(random.IntN(4))})
		e.Remove = random.IntN(15) == 0
		w.Write(e)
		signed, _ := w.Register.SignedRows(w.Ctx)
		b := w.Book()
		if diff := cmp.Diff(contents(book.New(signed, w.Devices, b.Rights)), contents(b)); diff != "" {
			t.Fatal(diff)
		}
	}
}

// No text can end its field or make another.
func FuzzFields(f *testing.F) {
	f.Add("note", "a\x1eb\x1fc")
	f.Fuzz(func(t *testing.T, key, text string) {
		want := map[string]string{"name": "kept", book.Clean(key): book.Clean(text)}
		delete(want, "")
		if book.Clean(text) == "" {
			delete(want, book.Clean(key))
		}
		got := book.Fields("").With(map[string]string{"name": "kept"}).With(map[string]string{key: text})
		if diff := cmp.Diff(want, got.Map()); diff != "" {
			t.Error(diff)
		}
	})
}
