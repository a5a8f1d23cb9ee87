package editing

import (
	"context"
	"fmt"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/node/fault"
)

// maxKept is the most sentences in one answer about rows that an undo leaves as they are.
const maxKept = 20

const noEarlierVersion = "has no earlier version: it was erased, or is more than ten changes old"

func (s service) Undo(ctx context.Context, req *registerv1.UndoRowsRequest) (*registerv1.UndoRowsResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	candidates, err := q.undoCandidates(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	// A change that is undone already is passed over, so that undoing again goes further back.
	for _, c := range candidates {
		if isLoanStep(c) {
			c = q.withAllRows(c)
		}
		edits, kept := q.reverse(c)
		if len(edits) == 0 && len(kept) == 0 {
			continue
		}
		if isLoanStep(c) {
			if obstacles := slices.Concat(kept, q.partnersWithoutHistory(c)); len(obstacles) > 0 {
				return nil, fault.New(fault.Conflict, "a loan's step is undone whole or not at all, and %s", obstacles[0]).
					Try("the loan's next step, or warren register set for both the loan and its component")
			}
		}
		if len(edits) == 0 {
			return nil, fault.New(fault.Conflict, "that change cannot be undone: %s", kept[0]).Try("warren register history %s", c.batch().Table)
		}
		answer := &registerv1.UndoRowsResponse{Undone: q.describe(c), Kept: kept}
		if len(kept) > maxKept {
			answer.Kept = append(kept[:maxKept:maxKept], fmt.Sprintf("%d more rows stay", len(kept)-maxKept))
		}
		for _, e := range edits {
			if err := store.MayWrite(q.Rights, e.Row.Customer); err != nil {
				return nil, err
			}
			if e.Remove {
				answer.Removed++
			} else {
				answer.Restored++
			}
		}
		if req.GetDryRun() {
			return answer, nil
		}
		written, err := q.register.Write(ctx, store.Change{Cause: "undo", Edits: edits})
		answer.Change = written.Change.String()
		return answer, err
	}
	return nil, fault.New(fault.NotFound, "there is nothing to undo").Try("warren register history, which lists everybody's changes with their IDs")
}

// undoCandidates returns the changes that an undo may take back, the newest first. A word names
// either a change or a row, whose changes are then meant. Without a word, they are the caller's own
// changes.
func (q request) undoCandidates(ctx context.Context, word string) ([]change, error) {
	if word == "" {
		technician, err := q.register.Host.Caller.Who(ctx)
		return slices.DeleteFunc(q.changes(nil), func(c change) bool { return c.batch().Author != technician.Name || c.batch().Cause == "undo" }), err
	}
	if id, ok := book.ParseID(word); ok {
		if named := slices.DeleteFunc(q.changes(nil), func(c change) bool { return c.batch().Change != id }); len(named) > 0 {
			return named, nil
		}
	}
	row, err := q.findEvenRemoved(word)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(q.changes(row), func(c change) bool {
		// An undo can be undone only if it is the newest change, and has removed the row.
		removedTheRow := row.Removed && c[0].index == 0
		return c.batch().Cause == "undo" && !removedTheRow
	}), nil
}

// isLoanStep reports whether a change is a step of a loan, which writes the loan and its component
// together.
func isLoanStep(c change) bool { return c.batch().Cause == "loan" || c.batch().Cause == "lost" }

// withAllRows completes a change that was found by one of its rows.
func (q request) withAllRows(c change) change {
	first := c[0]
	all := change{first}
	for id, history := range q.Histories() {
		for index, v := range history {
			if v.Change == c.batch().Change && id != first.id {
				all = append(all, rowChange{id, history, index})
			}
		}
	}
	return all
}

// partnersWithoutHistory returns a sentence for each loan or component that the loan's step c may
// have written too, but whose history no longer reaches back to that step.
func (q request) partnersWithoutHistory(c change) (sentences []string) {
	for _, written := range c {
		key := "loan"
		if written.after().Table == book.Loans {
			key = "component"
		}
		partners := written.after().IDs(key)
		if before := written.before(); before != nil {
			partners = append(partners, before.IDs(key)...)
		}
		for _, id := range partners {
			history := q.History(id)
			if len(history) == 0 || slices.ContainsFunc(c, func(other rowChange) bool { return other.id == id }) {
				continue
			}
			if oldest := history[len(history)-1]; oldest.Revision > 1 && oldest.Batch.Sequence > c.batch().Sequence {
				sentences = append(sentences, fmt.Sprintf("%.100q %s", history[0].Name(), noEarlierVersion))
			}
		}
	}
	return sentences
}

// reverse returns the edits that take a change back. kept has a sentence for each row or field that
// has to stay, because somebody has built on it or its earlier version is gone.
func (q request) reverse(c change) (edits []book.Edit, kept []string) {
	inChange := make(map[book.ID]bool, len(c))
	for _, written := range c {
		inChange[written.id] = true
	}
	for _, written := range c {
		before := written.before()
		after := written.after()
		current := rowChange{written.id, written.history, 0}.after()
		keep := func(format string, args ...any) {
			kept = append(kept, fmt.Sprintf("%.100q ", current.Name())+fmt.Sprintf(format, args...))
		}
		switch {
		case before == nil:
			keep(noEarlierVersion)
		case after.Removed && current.Removed && !before.Removed: // the change removed the row
			edits = append(edits, book.Edit{Row: current, Fields: before.Fields})
		case after.Removed, current.Removed, written.undone(): // nothing is left to take back
		case !before.Removed: // the change edited the row
			merged, conflicts := book.Merge(after.Fields, before.Fields, current.Fields)
			if len(conflicts) > 0 {
				keep("keeps its %s, which was changed again since", strings.Join(conflicts, ", "))
			}
			if merged != current.Fields {
				edits = append(edits, book.Edit{Row: current, Fields: merged})
			}
		case current.Fields != after.Fields: // the change added the row, here and below
			keep("stays, because it was changed since")
		default:
			if linking := q.linkedFrom(written.id, inChange); linking != nil {
				keep("stays, because %.100q links to it", linking.Name())
			} else {
				edits = append(edits, book.Edit{Row: current, Remove: true})
			}
		}
	}
	return edits, kept
}

// undone reports whether a later undo has put the row back to what it was before this change.
func (s rowChange) undone() bool {
	for _, v := range s.history[:s.index] {
		if v.Cause == "undo" && book.Fields(v.Text()) == s.before().Fields {
			return true
		}
	}
	return false
}

// linkedFrom returns a row outside ignored that would lose its link if the row id were removed, or
// nil. Links to a device's component stay valid, because the automatic component has the same ID.
func (q request) linkedFrom(id book.ID, ignored map[book.ID]bool) *book.Row {
	row := q.Row(id)
	if row.Facts != nil && book.Automatic(row.Facts).ID == id {
		return nil
	}
	for _, l := range q.Backlinks(row) {
		if !ignored[l.Row.ID] {
			return l.Row
		}
	}
	return nil
}
