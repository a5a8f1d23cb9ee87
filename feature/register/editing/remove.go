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

func (s service) Remove(ctx context.Context, req *registerv1.RemoveRowRequest) (*registerv1.RemoveRowResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.findEvenRemoved(req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(q.Rights, row.Customer); err != nil {
		return nil, err
	}
	switch {
	case row.Automatic && (!req.GetErase() || len(q.History(row.ID)) < 2):
		return nil, fault.New(fault.Conflict, "%s is listed for as long as the device is, and nothing was typed about it", row.Name()).
			Try("warren register set components %s state=retired, or take the device out of the mesh", row.ID)
	case row.Removed && !req.GetErase():
		return nil, fault.New(fault.NotFound, "%.100q was removed already", row.Name()).Try("warren register undo %s %s", row.Table, row.ID)
	}
	if loan := q.loanThatIsOut(row); loan != nil && !req.GetErase() {
		return nil, fault.New(fault.Conflict, "%.100q is part of %.100q, which is still out", row.Name(), loan.Name()).
			Try("again after warren loans return %s", loan.ID).Says(fault.LoanOut, row.Name(), loan.Name())
	}

	change := store.Change{Cause: "remove"}
	answer := &registerv1.RemoveRowResponse{Row: q.Message(row), Backlinks: uint32(len(q.Backlinks(row)))}
	if req.GetErase() {
		change.Cause = "erase"
		if row.Table == book.People {
			change.Edits = q.erasePersonEdits(row)
		}
		for _, e := range change.Edits {
			answer.Others = append(answer.Others, q.Message(e.Row))
		}
	}
	if req.GetDryRun() {
		return answer, nil
	}
	// The row itself goes last, so that an erasure that was interrupted can be repeated.
	change.Edits = append(change.Edits, book.Edit{Row: row, Remove: true, Erase: req.GetErase()})
	written, err := q.register.Write(ctx, change)
	if !req.GetErase() {
		answer.Change = written.Change.String()
	}
	return answer, err
}

// loanThatIsOut returns a loan that was shipped and not returned, of which a row is the person or the
// component. It returns nil if there is none.
func (q request) loanThatIsOut(row *book.Row) *book.Row {
	for _, link := range q.Backlinks(row) {
		isPart := link.Row.Table == book.Loans && (link.Key == "person" || link.Key == "component")
		if isPart && loans.IsOut(link.Row) {
			return link.Row
		}
	}
	return nil
}

// erasePersonEdits returns the edits that take a person out of other rows and their histories. They
// replace the person's names, e-mail addresses and phone numbers wherever those were typed, and
// clear the free text of the person's loans.
func (q request) erasePersonEdits(person *book.Row) (edits []book.Edit) {
	pattern := q.identityPattern(person)
	for id, history := range q.Histories() {
		customer := history[0].Customer
		table := history[0].Table
		if id == person.ID || !book.MayLink(customer, person) || !q.Rights.Write.Has(customer) {
			continue
		}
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
		row := book.RowOf(id, history[0])
		isBorrower := wasBorrower && slices.Contains(row.IDs("person"), person.ID)
		values := map[string]string{}
		for key, text := range row.All() {
			if mentioned {
				// This replaces twice, because two adjacent matches share the character between them.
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
// phone number in any version of a person's row. It leaves out a value that another person of the
// customer has too. It returns nil if no value is left.
func (q request) identityPattern(person *book.Row) *regexp.Regexp {
	var words []string
	for _, key := range []string{"email", "name", "phone"} {
		for _, version := range q.History(person.ID) {
			word := version.Get(key)
			for other := range q.In(book.ScopeOf(person.Customer), book.People) {
				if other.ID != person.ID && strings.Contains(" "+strings.ToLower(other.Get(key))+" ", " "+strings.ToLower(word)+" ") {
					word = ""
				}
			}
			if len(word) >= 3 {
				words = append(words, regexp.QuoteMeta(word))
			}
		}
	}
	if len(words) == 0 {
		return nil
	}
	return regexp.MustCompile(`(?i)(?P<before>^|[^\pL\pN])(?:` + strings.Join(slices.Compact(words), "|") + `)(?P<after>$|[^\pL\pN])`)
}
