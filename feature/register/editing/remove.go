package editing

import (
	"context"
	"regexp"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/loans"
	"warren/feature/register/store"
	"warren/node/fault"
)

// Remove implements RegisterService.
func (s service) Remove(ctx context.Context, req *registerv1.RemoveRowRequest) (*registerv1.RemoveRowResponse, error) {
	q, err := s.openRequest(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.findIncludingRemoved(req.GetName().GetRow())
	if err != nil {
		return nil, err
	}

	if err := store.CheckMayWrite(q.Rights, row.Customer); err != nil {
		return nil, err
	}
	// An automatic component cannot be removed, but its earlier typed versions can be erased.
	switch {
	case row.Automatic && (!req.GetErase() || len(q.History(row.ID)) < 2):
		return nil, fault.New(fault.Conflict, "%s is listed for as long as the device is, and nothing was typed about it", row.Name()).
			Try("warren register set components %s state=retired, or take the device out of the mesh", row.ID).Says(fault.RowOfDevice, row.Name())
	case row.Removed && !req.GetErase():
		return nil, fault.New(fault.NotFound, "%.100q was removed already", row.Name()).Try("warren register undo %s %s", row.Table, row.ID).Says(fault.DoneAlready)
	}
	if loan := q.outstandingLoan(row); loan != nil && !req.GetErase() {
		return nil, fault.New(fault.Conflict, "%.100q is part of %.100q, which is still out", row.Name(), loan.Name()).
			Try("again after warren loans return %s", loan.ID).Says(fault.LoanOut, row.Name(), loan.Name())
	}

	change := store.Change{Cause: "remove"}
	response := &registerv1.RemoveRowResponse{Row: q.Message(row), Backlinks: uint32(len(q.Backlinks(row)))}
	if req.GetErase() {
		change.Cause = "erase"
		if row.Table == book.People {
			change.Edits = q.erasePersonEdits(row)
		}
		for _, e := range change.Edits {
			response.Others = append(response.Others, q.Message(e.Row))
		}
	}

	if req.GetDryRun() {
		return response, nil
	}

	// The row itself goes last, so that an erasure that was interrupted can be repeated.
	change.Edits = append(change.Edits, book.Edit{Row: row, Remove: true, Erase: req.GetErase()})
	written, err := q.register.Write(ctx, change)
	if !req.GetErase() {
		response.Change = written.Change.String()
	}
	return response, err
}

// outstandingLoan returns a loan that has been shipped but not returned, and whose borrower or
// component is row. It returns nil if there is none.
func (q request) outstandingLoan(row *book.Row) *book.Row {
	for _, link := range q.Backlinks(row) {
		isPartOfLoan := link.Row.Table == book.Loans && (link.Key == "person" || link.Key == "component")
		if isPartOfLoan && loans.IsOut(link.Row) {
			return link.Row
		}
	}
	return nil
}

// erasePersonEdits returns the edits that remove a person from other rows and their histories. The
// edits replace the person's names, e-mail addresses and phone numbers wherever those were typed,
// and clear the free text of the person's loans.
func (q request) erasePersonEdits(person *book.Row) (edits []book.Edit) {
	pattern := q.identityPattern(person)
	for id, history := range q.Histories() {
		customer := history[0].Customer
		table := history[0].Table
		// Look only at the other rows that could link to the person, and that the caller may write.
		if id == person.ID || !book.MayLink(customer, person) || !q.Rights.Write.Has(customer) {
			continue
		}

		// Look for the person in every version of the row.
		mentioned := false
		wasBorrower := false
		for _, v := range history {
			fields := book.Fields(v.Text())
			if table == book.Loans && slices.Contains(fields.IDs("person"), person.ID) {
				wasBorrower = true
			}
			for _, text := range fields.All() {
				if !mentioned && pattern != nil {
					mentioned = pattern.MatchString(text)
				}
			}
		}
		if !mentioned && !wasBorrower {
			continue
		}

		// Rewrite the newest version. The edit also drops the older ones.
		row := book.RowOf(id, history[0])
		isBorrower := wasBorrower && slices.Contains(row.IDs("person"), person.ID)
		values := map[string]string{}
		for key, text := range row.All() {
			if mentioned {
				// Replace twice: two adjacent matches share the character between them, so one pass
				// misses the second match.
				const replacement = "${before}[erased]${after}"
				values[key] = pattern.ReplaceAllString(pattern.ReplaceAllString(text, replacement), replacement)
			}
			f, _ := q.Table(table).Field(key)
			isFreeText := (f.Type == book.Text || f.Type == book.Long) && !f.Internal
			if isBorrower && isFreeText {
				values[key] = ""
			}
		}

		edits = append(edits, book.Edit{Row: &row, Fields: row.With(values), Remove: row.Removed, Erase: true})
	}
	return edits
}

// identityPattern returns a pattern that matches, as whole words, every name, e-mail address and
// phone number in any version of a person's row. It leaves out values that another person of the
// same customer has too, and values shorter than three bytes. It returns nil if no value is left.
func (q request) identityPattern(person *book.Row) *regexp.Regexp {
	var alternatives []string
	for _, key := range []string{"email", "name", "phone"} {
		for _, version := range q.History(person.ID) {
			identifier := version.Get(key)
			for other := range q.RowsIn(book.ScopeOf(person.Customer), book.People) {
				if other.ID != person.ID && strings.Contains(" "+strings.ToLower(other.Get(key))+" ", " "+strings.ToLower(identifier)+" ") {
					identifier = ""
				}
			}
			if len(identifier) >= 3 {
				alternatives = append(alternatives, regexp.QuoteMeta(identifier))
			}
		}
	}

	if len(alternatives) == 0 {
		return nil
	}

	// The first alternative that matches wins, so Anna Meier-Schmidt has to come before Anna Meier.
	slices.SortStableFunc(alternatives, func(a, b string) int { return len(b) - len(a) })
	return regexp.MustCompile(`(?i)(?P<before>^|[^\pL\pN])(?:` + strings.Join(slices.Compact(alternatives), "|") + `)(?P<after>$|[^\pL\pN])`)
}
