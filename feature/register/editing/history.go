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

// maxChanges is the maximum number of changes in one response.
const maxChanges = 100

// rowChange is the part of a change that affected one row.
type rowChange struct {
	id book.ID
	// history holds the row's versions, the newest first. The change wrote history[index].
	history []rows.Version
	index   int
}

// versionAfter returns the version that the change wrote.
func (rc rowChange) versionAfter() *book.Row { return new(book.RowOf(rc.id, rc.history[rc.index])) }

// versionBefore returns the version that the change replaced, or nil if that version is no longer
// kept. If the change added the row, the result is an empty row that is marked Removed.
func (rc rowChange) versionBefore() *book.Row {
	switch {
	case rc.index+1 < len(rc.history):
		return new(book.RowOf(rc.id, rc.history[rc.index+1]))
	case rc.history[rc.index].Revision == 1:
		return &book.Row{ID: rc.id, Removed: true}
	}
	return nil
}

// change is one edit or import, with an element for each row that it wrote.
type change []rowChange

// batch returns the batch that wrote the change's first row. The batch holds the change's ID,
// cause, author and time.
func (c change) batch() *rows.Batch { return c[0].history[c[0].index].Batch }

// listChanges returns changes, the newest first. If row is not nil, it returns the changes that
// wrote this row, each reduced to this row. If row is nil, it returns the changes that affect the
// request's table and scope, each with all its rows.
func (q request) listChanges(row *book.Row) (changes []change) {
	if row != nil {
		for id, history := range q.Histories() {
			for index := 0; id == row.ID && index < len(history); index++ {
				changes = append(changes, change{{id, history, index}})
			}
		}
		return changes
	}

	byID := map[book.ID]change{}
	wanted := map[book.ID]bool{}
	for id, history := range q.Histories() {
		for index, v := range history {
			c := append(byID[v.Change], rowChange{id, history, index})
			if !wanted[v.Change] && q.includes(v) {
				wanted[v.Change] = true
				// A change is described by its first row, so move a row of the requested table and
				// scope to the front.
				c[0], c[len(c)-1] = c[len(c)-1], c[0]
			}
			byID[v.Change] = c
		}
	}

	maps.DeleteFunc(byID, func(id book.ID, _ change) bool { return !wanted[id] })
	return slices.SortedFunc(maps.Values(byID), func(a, b change) int { return cmp.Compare(b.batch().Sequence, a.batch().Sequence) })
}

// describeChange converts a change to its message, which shows the differences in the change's
// first row.
func (q request) describeChange(c change) *registerv1.Change {
	batch := c.batch()
	before := c[0].versionBefore()
	after := c[0].versionAfter()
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

	for _, key := range book.DifferingKeys(before.Fields, after.Fields) {
		difference := &registerv1.Difference{Key: key, Before: q.DisplayValue(before, key), After: q.DisplayValue(after, key)}
		// Leave out the internal field "device", and a field with nothing to show on either side,
		// such as a link to a hidden row.
		if key != "device" && difference.GetBefore()+difference.GetAfter() != "" {
			message.Differences = append(message.Differences, difference)
		}
	}
	return message
}

// History implements RegisterService.
func (s service) History(ctx context.Context, req *registerv1.RowHistoryRequest) (*registerv1.RowHistoryResponse, error) {
	q, err := s.openRequest(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}

	var row *book.Row
	if name := req.GetName().GetRow(); name != "" {
		if row, err = q.findIncludingRemoved(name); err != nil {
			return nil, err
		}
	}

	changes := q.listChanges(row)
	response := &registerv1.RowHistoryResponse{Freshness: q.Freshness}
	for _, c := range changes[:min(len(changes), maxChanges)] {
		response.Changes = append(response.Changes, q.describeChange(c))
	}
	return response, nil
}
