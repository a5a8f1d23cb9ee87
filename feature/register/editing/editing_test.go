package editing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
)

func newService(t *testing.T) (*storetest.World, service) {
	w := storetest.New(t)
	return w, service{w.Register}
}

func TestUndoKeepsWhatOthersHaveBuiltOn(t *testing.T) {
	w, s := newService(t)
	old := w.AddRow(book.Vendors, "", "name", "old", "phone", "1", "contact", "Ann")
	edits := []book.Edit{old.Set(map[string]string{"phone": "2", "contact": "Ben"})}
	for _, name := range []string{"untouched", "edited", "linked"} {
		edits = append(edits, book.NewRow(book.Vendors, "").Set(map[string]string{"name": name}))
	}
	change := &registerv1.RowName{Row: w.Write(edits...).Change.String()}
	b := w.Book()
	w.Write(b.Row(old.ID).Set(map[string]string{"contact": "Cat", "note": "later"}), b.Row(edits[2].Row.ID).Set(map[string]string{"note": "later"}))
	w.AddRow(book.Contracts, "", "vendor", edits[3].Row.ID.String())

	r, err := s.Undo(w.Ctx, &registerv1.UndoRowsRequest{Name: change})
	if err != nil || r.GetRestored() != 1 || r.GetRemoved() != 1 || len(r.GetKept()) != 3 {
		t.Fatalf("%v, %v", r, err)
	}
	if b = w.Book(); b.Row(edits[1].Row.ID) != nil || b.Row(old.ID).Fields != old.With(map[string]string{"contact": "Cat", "note": "later"}) {
		t.Errorf("the old row has %q", b.Row(old.ID).Fields)
	}
	if _, err := s.Undo(w.Ctx, &registerv1.UndoRowsRequest{Name: change}); fault.KindOf(err) != fault.Conflict {
		t.Errorf("the same undo again: %v", err)
	}
}

func TestAFormThatIsOlderThanTheHistoryConflicts(t *testing.T) {
	w, s := newService(t)
	r := w.AddRow(book.Vendors, "", "name", "Telecom")
	for i := range 12 {
		w.Write(w.Book().Row(r.ID).Set(map[string]string{"phone": fmt.Sprint(i)}))
	}
	got, err := s.Set(w.Ctx, &registerv1.SetRowRequest{Name: &registerv1.RowName{Row: "telecom"}, Values: map[string]string{"phone": "mine"}, Revision: new(uint32(1))})
	if c := got.GetConflicts(); err != nil || len(c) != 1 || c[0].GetTheirs() != "11" || c[0].GetMine() != "mine" || len(w.Book().History(r.ID)) != 10 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestErasingAPersonLeavesNoTrace(t *testing.T) {
	w, s := newService(t)
	person := w.AddRow(book.People, "", "name", "Ann Maiden", "email", "ann@firm.example")
	w.Write(person.Set(map[string]string{"name": "Ann Married"}))
	w.AddRow(book.People, "", "name", "Joann Married", "email", "joann@firm.example")
	pc := w.AddRow(book.Components, "", "name", "pc", "User", "ANN@firm.example ann@firm.example", "note", "was with Ann Maiden")
	w.Write(pc.Set(map[string]string{"note": "Ann Married, not Joann Married"}))
	w.AddRow(book.Loans, "", "person", person.ID.String(), "address", "1 Secret Street", "state", "shipped")
	w.Write(book.Edit{Row: w.AddRow(book.Runbooks, "", "text", "call Ann Maiden"), Remove: true})

	if _, err := s.Remove(w.Ctx, &registerv1.RemoveRowRequest{Name: &registerv1.RowName{Row: "ann@firm.example"}, Erase: true}); err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, history := range w.Book().Histories() {
		for _, v := range history {
			for _, text := range book.Fields(v.Text()).All() {
				if _, isID := book.ParseID(text); !isID {
					left = append(left, text)
				}
			}
		}
	}
	slices.Sort(left)
	if got, want := strings.Join(left, "|"), "Joann Married|[erased] [erased]|[erased], not Joann Married|joann@firm.example|pc|shipped"; got != want {
		t.Errorf("what is left is\n%s, and not\n%s", got, want)
	}
}

func TestErasingAPersonLeavesNoPartOfALongerEarlierName(t *testing.T) {
	w, s := newService(t)
	person := w.AddRow(book.People, "", "name", "Anna Meier-Schmidt")
	w.Write(person.Set(map[string]string{"name": "Anna Meier"}))
	pc := w.AddRow(book.Components, "", "name", "pc", "note", "was with Anna Meier-Schmidt")

	if _, err := s.Remove(w.Ctx, &registerv1.RemoveRowRequest{Name: &registerv1.RowName{Row: "Anna Meier"}, Erase: true}); err != nil {
		t.Fatal(err)
	}
	if got := w.Book().Row(pc.ID).Get("note"); got != "was with [erased]" {
		t.Errorf("the note is %q", got)
	}
}

func TestWhatCannotBeIsRefused(t *testing.T) {
	w, s := newService(t)
	w.AddRow(book.Contracts, "", "name", "line", "start", "2024-05-01", "expires", "2026-04-30")
	w.AddRow(book.Contracts, "", "name", "stored", "start", "2024-05-01", "expires", "2020-01-01", "cost", "EUR -5.00")
	nameless := w.AddRow(book.Vendors, "", "phone", "1").ID.String()
	type values = map[string]string
	for _, c := range []struct {
		table, row string
		values     values
		refusal    string
	}{
		{book.Contracts, "", values{"seats": "3"}, "needs a name"},
		{book.Contracts, "stored", values{"name": " \u00a0"}, "needs a name"},
		{book.Vendors, "", values{"email": "a@b.example"}, "needs a name"},
		{book.Contracts, "line", values{"expires": "2020-01-01"}, "expires (2020-01-01) cannot be before start (2024-05-01)"},
		{book.Contracts, "line", values{"start": "2027-01-01"}, "cannot be before start"},
		{book.Contracts, "line", values{"term_months": "99999"}, "more than 1200"},
		{book.Contracts, "line", values{"renews_months": "1201"}, "more than 1200"},
		{book.Contracts, "line", values{"notice": "9999 months"}, "more than 1200"},
		{book.Contracts, "line", values{"cost": "-5 EUR"}, "negative"},
		{book.Components, "", values{"name": "pc", "bought": "2025-01-01", "warranty_ends": "2024-01-01"}, "cannot be before bought"},
		{book.Components, "", values{"name": "pc", "bought": "2099-01-01"}, "in the future"},
		{book.Runbooks, "", values{"name": "outage", "reviewed": "2099-01-01"}, "in the future"},
		{book.Loans, "", values{"name": "loan", "shipped": "2026-01-01", "returned": "2020-01-01"}, "cannot be before shipped"},
		{book.Vendors, "", values{"name": "\u200b"}, "needs a name"},
		{book.People, "", values{"name": "Ann", "remote_days": "8"}, "more than 7"},
		{book.Loans, "", values{"name": "loan", "shipped": "2026-01-01", "due": "2020-01-01"}, "cannot be before shipped"},

		{book.Rules, "", values{"department": "Warehouse", "laptop": "no"}, ""},
		{book.Components, "", values{"serial": "5CD1234XYZ"}, ""},
		{book.Contracts, "line", values{"expires": "2024-05-01", "term_months": "1200", "cost": "0 EUR"}, ""},
		{book.Contracts, "stored", values{"note": "it still opens", "cost": "EUR -5.00"}, ""},
		{book.Vendors, nameless, values{"phone": "2"}, ""},
	} {
		_, err := s.Set(w.Ctx, &registerv1.SetRowRequest{Name: &registerv1.RowName{Table: c.table, Row: c.row}, Values: c.values})
		isRefused := fault.KindOf(err) == fault.Invalid && strings.Contains(fmt.Sprint(err), c.refusal)
		if c.refusal == "" && err != nil || c.refusal != "" && !isRefused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestABorrowerStaysWhileTheLoanIsOut(t *testing.T) {
	w, s := newService(t)
	ann := w.AddRow(book.People, "", "name", "Ann")
	laptop := w.AddRow(book.Components, "", "name", "lt-1")
	loan := w.AddRow(book.Loans, "", "name", "Loan 1", "person", ann.ID.String(), "component", laptop.ID.String(), "state", "shipped")
	remove := func(row *book.Row) error {
		_, err := s.Remove(w.Ctx, &registerv1.RemoveRowRequest{Name: &registerv1.RowName{Row: row.ID.String()}})
		return err
	}
	for _, row := range []*book.Row{ann, laptop} {
		if err := remove(row); fault.KindOf(err) != fault.Conflict {
			t.Errorf("removing %s: %v", row.Name(), err)
		}
	}

	w.Write(loan.Set(map[string]string{"state": "returned"}))
	if err := remove(ann); err != nil {
		t.Errorf("after the return: %v", err)
	}
}

func TestATypedLoanGetsAName(t *testing.T) {
	w, s := newService(t)
	w.AddRow(book.People, "", "name", "Ann")
	got, err := s.Set(w.Ctx, &registerv1.SetRowRequest{Name: &registerv1.RowName{Table: book.Loans}, Values: map[string]string{"person": "Ann"}})
	if err != nil || !strings.HasPrefix(got.GetRow().GetName(), "Loan ") {
		t.Errorf("%v, %v", got, err)
	}
}
