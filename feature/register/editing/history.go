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

// maxChanges is the most changes that one answer lists.
const maxChanges = 100

// rowChange is what one change did to one row.
type rowChange struct {
	id book.ID
	// history has the row's versions, the newest first. The change wrote history[index].
	history []rows.Version
	index   int
}

// after returns the version that the change wrote.
func (s rowChange) after() *book.Row { return new(book.RowOf(s.id, s.history[s.index])) }

// before returns the version that the change replaced, or nil if that version is no longer kept. If
// the change added the row, the result is marked Removed.
func (s rowChange) before() *book.Row {
	switch {
	case s.index+1 < len(s.history):
		return new(book.RowOf(s.id, s.history[s.index+1]))
	case s.history[s.index].Revision == 1:
		return &book.Row{ID: s.id, Removed: true}
	}
	return nil
}

// change is one edit or import, with an element for each row that it wrote.
type change []rowChange

// batch returns the batch of the change's first row, which has its ID, cause, author and time.
func (c change) batch() *rows.Batch { return c[0].history[c[0].index].Batch }

// changes returns the changes of a row, each with only that row. If row is nil, it returns the
// changes that touch the request's table and scope, each with all its rows. The newest comes first.
func (q request) changes(row *book.Row) (ofRow []change) {
	if row != nil {
		for id, history := range q.Histories() {
			for index := 0; id == row.ID && index < len(history); index++ {
				ofRow = append(ofRow, change{{id, history, index}})
			}
		}
		return ofRow
	}
	byID := map[book.ID]change{}
	wanted := map[book.ID]bool{}
	for id, history := range q.Histories() {
		for index, v := range history {
			c := append(byID[v.Change], rowChange{id, history, index})
			if !wanted[v.Change] && q.includes(v) {
				wanted[v.Change] = true
				// A change is described by its first row, so a row that was asked for goes first.
				c[0], c[len(c)-1] = c[len(c)-1], c[0]
			}
			byID[v.Change] = c
		}
	}
	maps.DeleteFunc(byID, func(id book.ID, _ change) bool { return !wanted[id] })
	return slices.SortedFunc(maps.Values(byID), func(a, b change) int { return cmp.Compare(b.batch().Sequence, a.batch().Sequence) })
}

// describe converts a change to its message, which shows the differences in the change's first row.
func (q request) describe(c change) *registerv1.Change {
	batch := c.batch()
	before := c[0].before()
	after := c[0].after()
	message := &registerv1.Change{
		Id: batch.Change.String(), Cause: batch.Cause, Author: batch.Author, Time: batch.Time.UnixMilli(), Rows: uint32(len(c)),
		Table: batch.Table, Row: after.ID.String(), Name: after.Name(), Revision: after.Revision, Effect: "changed",
	}
	switch {
	case before == nil && batch.Erases:
		message.Effect = "erased"
		return message
	case before == nil:
		message.Effect = "unknown"
		return message
	case after.Removed:
		message.Effect = "removed"
		message.Name = before.Name()
	case before.Removed:
		message.Effect = "added"
	}
	for _, key := range book.Differing(before.Fields, after.Fields) {
		difference := &registerv1.Difference{Key: key, Before: q.Shown(before, key), After: q.Shown(after, key)}
		if key != "device" && difference.GetBefore()+difference.GetAfter() != "" {
			message.Differences = append(message.Differences, difference)
		}
	}
	return message
}

func (s service) History(ctx context.Context, req *registerv1.RowHistoryRequest) (*registerv1.RowHistoryResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	var row *book.Row
	if word := req.GetName().GetRow(); word != "" {
		if row, err = q.findEvenRemoved(word); err != nil {
			return nil, err
		}
	}
	changes := q.changes(row)
	answer := &registerv1.RowHistoryResponse{Freshness: q.Freshness}
	for _, c := range changes[:min(len(changes), maxChanges)] {
		answer.Changes = append(answer.Changes, q.describe(c))
	}
	return answer, nil
}
