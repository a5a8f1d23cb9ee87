package editing

import (
	"cmp"
	"context"
	"maps"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/rows"
	"warren/feature/register/book"
)

// maxChanges bounds those of one answer.
const maxChanges = 100

// step is what one change did to one row.
type step struct {
	id book.ID
	// history is the row's, and history[at] the version that the change wrote.
	history []rows.Version
	at      int
}

func (s step) after() *book.Row { return new(book.RowOf(s.id, s.history[s.at])) }

// before is nil where that version is no longer kept, and Removed where there was no row.
func (s step) before() *book.Row {
	switch {
	case s.at+1 < len(s.history):
		return new(book.RowOf(s.id, s.history[s.at+1]))
	case s.history[s.at].Revision == 1:
		return &book.Row{ID: s.id, Removed: true}
	}
	return nil
}

// change is the steps of one edit or import.
type change []step

func (c change) batch() *rows.Batch { return c[0].history[c[0].at].Batch }

// changes gives those of a row or, for nil, those that touch the request's table, each with all
// its rows. The newest comes first.
func (q request) changes(row *book.Row) (out []change) {
	if row != nil {
		for id, history := range q.Histories() {
			for at := 0; id == row.ID && at < len(history); at++ {
				out = append(out, change{{id, history, at}})
			}
		}
		return out
	}
	byID, wanted := map[book.ID]change{}, map[book.ID]bool{}
	for id, history := range q.Histories() {
		for at, v := range history {
			c := append(byID[v.Change], step{id, history, at})
			if !wanted[v.Change] && q.scope.Has(v.Customer) && (q.table.Name == "" || v.Table == q.table.Name) {
				wanted[v.Change] = true
				c[0], c[len(c)-1] = c[len(c)-1], c[0]
			}
			byID[v.Change] = c
		}
	}
	maps.DeleteFunc(byID, func(id book.ID, _ change) bool { return !wanted[id] })
	return slices.SortedFunc(maps.Values(byID), func(a, b change) int { return cmp.Compare(b.batch().Sequence, a.batch().Sequence) })
}

func (q request) describe(c change) *registerv1.Change {
	b := c.batch()
	before := c[0].before()
	after := c[0].after()
	out := &registerv1.Change{
		Id: b.Change.String(), Cause: b.Cause, Author: b.Author, Time: b.Time.UnixMilli(), Rows: uint32(len(c)),
		Table: b.Table, Row: after.ID.String(), Name: after.Name(), Revision: after.Revision, Effect: "changed",
	}
	switch {
	case before == nil && b.Erases:
		out.Effect = "erased"
		return out
	case before == nil:
		out.Effect = "unknown"
		return out
	case after.Removed:
		out.Effect, out.Name = "removed", before.Name()
	case before.Removed:
		out.Effect = "added"
	}
	for _, key := range book.Differing(before.Fields, after.Fields) {
		if d := (&registerv1.Difference{Key: key, Before: q.Shown(before, key), After: q.Shown(after, key)}); key != "device" && d.GetBefore()+d.GetAfter() != "" {
			out.Differences = append(out.Differences, d)
		}
	}
	return out
}

func (s service) History(ctx context.Context, req *registerv1.RowHistoryRequest) (*registerv1.RowHistoryResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	var row *book.Row
	if word := req.GetName().GetRow(); word != "" {
		if row, err = q.findAny(word); err != nil {
			return nil, err
		}
	}
	all, out := q.changes(row), &registerv1.RowHistoryResponse{Freshness: q.Freshness}
	for _, c := range all[:min(len(all), maxChanges)] {
		out.Changes = append(out.Changes, q.describe(c))
	}
	return out, nil
}
