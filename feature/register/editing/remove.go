package editing

import (
	"context"
	"regexp"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/node/fault"
)

func (s service) Remove(ctx context.Context, req *registerv1.RemoveRowRequest) (*registerv1.RemoveRowResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.findAny(req.GetName().GetRow())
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
	change := store.Change{Cause: "remove"}
	out := &registerv1.RemoveRowResponse{Row: q.Message(row), Backlinks: uint32(len(q.Backlinks(row)))}
	if req.GetErase() {
		change.Cause = "erase"
		if row.Table == book.People {
			change.Edits = q.traces(row)
		}
		for _, e := range change.Edits {
			out.Others = append(out.Others, q.Message(e.Row))
		}
	}
	if req.GetDryRun() {
		return out, nil
	}
	// The row itself goes last, so that an erasure that was interrupted can be repeated.
	change.Edits = append(change.Edits, book.Edit{Row: row, Remove: true, Erase: req.GetErase()})
	written, err := q.register.Write(ctx, change)
	if !req.GetErase() {
		out.Change = written.Change.String()
	}
	return out, err
}

// traces are the edits that take a person out of other rows and their histories: their names,
// e-mail addresses and phone numbers wherever they were typed, and what their loans say.
func (q request) traces(person *book.Row) (edits []book.Edit) {
	words := q.identifying(person)
	for id, history := range q.Histories() {
		customer, table := history[0].Customer, history[0].Table
		if id == person.ID || !book.MayLink(customer, person) || !q.Rights.Write.Has(customer) {
			continue
		}
		named, lent := false, false
		for _, v := range history {
			fields := book.Fields(v.Text())
			lent = lent || table == book.Loans && slices.Contains(fields.IDs("person"), person.ID)
			for _, text := range fields.All() {
				named = named || words != nil && words.MatchString(text)
			}
		}
		if !named && !lent {
			continue
		}
		row, values := book.RowOf(id, history[0]), map[string]string{}
		for key, text := range row.All() {
			if named {
				// Twice, because two words in a row share the sign between them.
				const with = "${before}[erased]${after}"
				values[key] = words.ReplaceAllString(words.ReplaceAllString(text, with), with)
			}
			if f, _ := q.Table(table).Field(key); lent && slices.Contains(row.IDs("person"), person.ID) && (f.Type == book.Text || f.Type == book.Long) && !f.Internal {
				values[key] = ""
			}
		}
		edits = append(edits, book.Edit{Row: &row, Fields: row.With(values), Remove: row.Removed, Erase: true})
	}
	return edits
}

// identifying matches what any version of a person's row has called them, as whole words,
// unless somebody else goes by the same. It is nil where there is nothing.
func (q request) identifying(person *book.Row) *regexp.Regexp {
	var words []string
	for _, key := range []string{"email", "name", "phone"} {
		for _, version := range q.History(person.ID) {
			word := version.Get(key)
			for other := range q.In(book.Of(person.Customer), book.People) {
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
