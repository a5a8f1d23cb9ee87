package editing

import (
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/node/fault"
)

func TestALoansStepIsUndoneWholeOrNotAtAll(t *testing.T) {
	const shipped, approved = "shipped, in use", "approved, reserved"
	for _, c := range []struct {
		name string
		// erase names a row that is erased after the step, and state is typed into the laptop then.
		erase, state string
		// row is the word of the undo. "step" stands for the ID of the change.
		row, want string
	}{
		{name: "by its ID", row: "step", want: approved},
		{name: "by the component", row: "lt-1", want: approved},
		{name: "by the loan", row: "Loan 1", want: approved},
		{name: "after erasing the borrower", erase: "Ann Example", row: "step", want: shipped},
		{name: "by the component after erasing the borrower", erase: "Ann Example", row: "lt-1", want: shipped},
		{name: "after erasing a person whom the component names", erase: "Ben Example", row: "step", want: shipped},
		{name: "after an edit of the component", state: "in repair", row: "step", want: "shipped, in repair"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, s := newService(t)
			ann := w.AddRow(book.People, "", "name", "Ann Example").ID.String()
			w.AddRow(book.People, "", "name", "Ben Example")
			loan := book.NewRow(book.Loans, "")
			laptop := w.AddRow(book.Components, "", "name", "lt-1", "state", "reserved", "holder", ann, "loan", loan.ID.String(), "note", "was with Ben Example")
			w.Write(loan.Set(map[string]string{"name": "Loan 1", "person": ann, "component": laptop.ID.String(), "state": "approved"}))
			step, err := w.Register.Write(w.Ctx, store.Change{Cause: "loan", Edits: []book.Edit{
				w.Book().Row(loan.ID).Set(map[string]string{"state": "shipped"}), laptop.Set(map[string]string{"state": "in use"}),
			}})
			if err == nil && c.erase != "" {
				_, err = s.Remove(w.Ctx, &registerv1.RemoveRowRequest{Name: &registerv1.RowName{Row: c.erase}, Erase: true})
			}
			if err != nil {
				t.Fatal(err)
			}
			if c.state != "" {
				w.Write(w.Book().Row(laptop.ID).Set(map[string]string{"state": c.state}))
			}
			if c.row == "step" {
				c.row = step.Change.String()
			}

			_, err = s.Undo(w.Ctx, &registerv1.UndoRowsRequest{Name: &registerv1.RowName{Row: c.row}})
			got := w.Book().Row(loan.ID).Get("state") + ", " + w.Book().Row(laptop.ID).Get("state")
			if refused := err != nil && fault.KindOf(err) == fault.Conflict; got != c.want || refused == (c.want == approved) {
				t.Errorf("got %q and the error %v, want %q", got, err, c.want)
			}
		})
	}
}
