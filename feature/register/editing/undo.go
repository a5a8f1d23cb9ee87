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

// maxKeptNotes is the maximum number of notes in one response about rows that an undo leaves
// unchanged.
const maxKeptNotes = 20

// noEarlierVersion follows a row's name in the note about a row that cannot be restored.
const noEarlierVersion = "has no earlier version: it was erased, or is more than ten changes old"

// Undo implements RegisterService.
func (s service) Undo(ctx context.Context, req *registerv1.UndoRowsRequest) (*registerv1.UndoRowsResponse, error) {
	q, err := s.openRequest(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	candidates, err := q.undoCandidates(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}

	// Undo the first candidate that has not been undone already, so that each further undo goes
	// further back.
	for _, c := range candidates {
		if isLoanStep(c) {
			c = q.withAllRows(c)
		}
		edits, keptNotes := q.planUndo(c)
		if len(edits) == 0 && len(keptNotes) == 0 {
			continue
		}

		if isLoanStep(c) {
			if obstacles := slices.Concat(keptNotes, q.truncatedHistoryNotes(c)); len(obstacles) > 0 {
				return nil, fault.New(fault.Conflict, "a loan's step is undone whole or not at all, and %s", obstacles[0]).
					Try("the loan's next step, or warren register set for both the loan and its component").Says(fault.CannotUndo, obstacles[0])
			}
		}
		if len(edits) == 0 {
			return nil, fault.New(fault.Conflict, "that change cannot be undone: %s", keptNotes[0]).Try("warren register history %s", c.batch().Table).
				Says(fault.CannotUndo, keptNotes[0])
		}

		response := &registerv1.UndoRowsResponse{Undone: q.describeChange(c), Kept: keptNotes}
		if len(keptNotes) > maxKeptNotes {
			response.Kept = append(keptNotes[:maxKeptNotes:maxKeptNotes], fmt.Sprintf("%d more rows stay", len(keptNotes)-maxKeptNotes))
		}
		for _, e := range edits {
			if err := store.CheckMayWrite(q.Rights, e.Row.Customer); err != nil {
				return nil, err
			}
			if e.Remove {
				response.Removed++
			} else {
				response.Restored++
			}
		}

		if req.GetDryRun() {
			return response, nil
		}
		written, err := q.register.Write(ctx, store.Change{Cause: "undo", Edits: edits})
		response.Change = written.Change.String()
		return response, err
	}
	return nil, fault.New(fault.NotFound, "there is nothing to undo").Try("warren register history, which lists everybody's changes with their IDs").
		Says(fault.NothingToUndo)
}

// undoCandidates returns the changes that an undo may take back, the newest first. If name is the
// ID of a change, that change is the only candidate. If name identifies a row, the candidates are
// that row's changes. If name is empty, they are the caller's own changes.
func (q request) undoCandidates(ctx context.Context, name string) ([]change, error) {
	if name == "" {
		technician, err := q.register.Host.Caller.Who(ctx)
		return slices.DeleteFunc(q.listChanges(nil), func(c change) bool { return c.batch().Author != technician.Name || c.batch().Cause == "undo" }), err
	}

	if id, ok := book.ParseID(name); ok {
		if named := slices.DeleteFunc(q.listChanges(nil), func(c change) bool { return c.batch().Change != id }); len(named) > 0 {
			return named, nil
		}
	}

	row, err := q.findIncludingRemoved(name)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(q.listChanges(row), func(c change) bool {
		// An undo can itself be undone only if it is the row's newest change and has removed the
		// row.
		removedTheRow := row.Removed && c[0].index == 0
		return c.batch().Cause == "undo" && !removedTheRow
	}), nil
}

// isLoanStep reports whether a change is a step of a loan, which writes the loan and its component
// together.
func isLoanStep(c change) bool { return c.batch().Cause == "loan" || c.batch().Cause == "lost" }

// withAllRows returns the whole change to which the first row of c belongs. A change that was found
// through one row lacks its other rows.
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

// truncatedHistoryNotes looks for rows that the loan step c may have written, but that c lacks
// because their history no longer reaches back to the step. It checks the components of the loans
// in c and the loans of the components in c, and returns a note about each such row.
func (q request) truncatedHistoryNotes(c change) (notes []string) {
	for _, written := range c {
		key := "loan"
		if written.versionAfter().Table == book.Loans {
			key = "component"
		}
		linkedIDs := written.versionAfter().IDs(key)
		if before := written.versionBefore(); before != nil {
			linkedIDs = append(linkedIDs, before.IDs(key)...)
		}

		for _, id := range linkedIDs {
			history := q.History(id)
			if len(history) == 0 || slices.ContainsFunc(c, func(other rowChange) bool { return other.id == id }) {
				continue
			}
			// The row's oldest kept version is newer than the step and is not its first, so the
			// step may have written a version that is gone.
			if oldest := history[len(history)-1]; oldest.Revision > 1 && oldest.Batch.Sequence > c.batch().Sequence {
				notes = append(notes, fmt.Sprintf("%.100q %s", history[0].Name(), noEarlierVersion))
			}
		}
	}
	return notes
}

// planUndo returns the edits that take a change back. keptNotes has a note about each row or field
// that has to stay, because later changes build on it or because its earlier version is gone.
func (q request) planUndo(c change) (edits []book.Edit, keptNotes []string) {
	inChange := make(map[book.ID]bool, len(c))
	for _, written := range c {
		inChange[written.id] = true
	}

	for _, written := range c {
		before := written.versionBefore()
		after := written.versionAfter()
		current := rowChange{written.id, written.history, 0}.versionAfter()
		keep := func(format string, args ...any) {
			keptNotes = append(keptNotes, fmt.Sprintf("%.100q ", current.Name())+fmt.Sprintf(format, args...))
		}

		switch {
		case before == nil:
			keep(noEarlierVersion)
		case after.Removed && current.Removed && !before.Removed: // the change removed the row
			edits = append(edits, book.Edit{Row: current, Fields: before.Fields})
		case after.Removed, current.Removed, written.isUndone(): // nothing is left to take back
		case !before.Removed: // the change edited the row
			merged, conflicts := book.Merge(after.Fields, before.Fields, current.Fields)
			if len(conflicts) > 0 {
				keep("keeps its %s, which was changed again since", strings.Join(conflicts, ", "))
			}
			if merged != current.Fields {
				edits = append(edits, book.Edit{Row: current, Fields: merged})
			}
		case current.Fields != after.Fields: // in this case and the next, the change added the row
			keep("stays, because it was changed since")
		default:
			if linking := q.findLinkingRow(written.id, inChange); linking != nil {
				keep("stays, because %.100q links to it", linking.Name())
			} else {
				edits = append(edits, book.Edit{Row: current, Remove: true})
			}
		}
	}
	return edits, keptNotes
}

// isUndone reports whether a later undo has restored the row to its state before this change.
func (rc rowChange) isUndone() bool {
	for _, v := range rc.history[:rc.index] {
		if v.Cause == "undo" && book.Fields(v.Text()) == rc.versionBefore().Fields {
			return true
		}
	}
	return false
}

// findLinkingRow returns a row whose link would break if the row with this ID were removed, or nil.
// It skips the rows in ignored. Links to a device's component do not break if the automatic
// component that replaces it has the same ID.
func (q request) findLinkingRow(id book.ID, ignored map[book.ID]bool) *book.Row {
	row := q.Row(id)
	if row.Facts != nil && book.AutomaticRow(row.Facts).ID == id {
		return nil
	}
	for _, link := range q.Backlinks(row) {
		if !ignored[link.Row.ID] {
			return link.Row
		}
	}
	return nil
}
