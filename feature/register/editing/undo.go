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

// maxKept bounds the sentences about rows that an undo leaves.
const maxKept = 20

const noEarlierVersion = "has no earlier version: it was erased, or is more than ten changes old"

func (s service) Undo(ctx context.Context, req *registerv1.UndoRowsRequest) (*registerv1.UndoRowsResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	candidates, err := q.undoable(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	// A change that is undone already is passed over, so that undoing again goes further back.
	for _, c := range candidates {
		if isLoanStep(c) {
			c = q.whole(c)
		}
		edits, kept := q.reverse(c)
		if len(edits) == 0 && len(kept) == 0 {
			continue
		}
		if isLoanStep(c) {
			if why := slices.Concat(kept, q.forgotten(c)); len(why) > 0 {
				return nil, fault.New(fault.Conflict, "a loan's step is undone whole or not at all, and %s", why[0]).
					Try("the loan's next step, or warren register set for both the loan and its component")
			}
		}
		if len(edits) == 0 {
			return nil, fault.New(fault.Conflict, "that change cannot be undone: %s", kept[0]).Try("warren register history %s", c.batch().Table)
		}
		out := &registerv1.UndoRowsResponse{Undone: q.describe(c), Kept: kept}
		if len(kept) > maxKept {
			out.Kept = append(kept[:maxKept:maxKept], fmt.Sprintf("%d more rows stay", len(kept)-maxKept))
		}
		for _, e := range edits {
			if err := store.MayWrite(q.Rights, e.Row.Customer); err != nil {
				return nil, err
			}
			if e.Remove {
				out.Removed++
			} else {
				out.Restored++
			}
		}
		if req.GetDryRun() {
			return out, nil
		}
		written, err := q.register.Write(ctx, store.Change{Cause: "undo", Edits: edits})
		out.Change = written.Change.String()
		return out, err
	}
	return nil, fault.New(fault.NotFound, "there is nothing to undo").Try("warren register history, which lists everybody's changes with their IDs")
}

// undoable gives the change that a word names, or the changes of the row that it names, or for
// no word the caller's own.
func (q request) undoable(ctx context.Context, word string) ([]change, error) {
	if word == "" {
		t, err := q.register.Host.Caller.Who(ctx)
		return slices.DeleteFunc(q.changes(nil), func(c change) bool { return c.batch().Author != t.Name || c.batch().Cause == "undo" }), err
	}
	if id, ok := book.ParseID(word); ok {
		if named := slices.DeleteFunc(q.changes(nil), func(c change) bool { return c.batch().Change != id }); len(named) > 0 {
			return named, nil
		}
	}
	row, err := q.findAny(word)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(q.changes(row), func(c change) bool { return c.batch().Cause == "undo" && (!row.Removed || c[0].at > 0) }), nil
}

// isLoanStep tells whether a change keeps a loan and its component in step with each other.
func isLoanStep(c change) bool { return c.batch().Cause == "loan" || c.batch().Cause == "lost" }

// whole adds the other rows to a change that was found by one of them.
func (q request) whole(c change) change {
	first := c[0]
	all := change{first}
	for id, history := range q.Histories() {
		for at, v := range history {
			if v.Change == c.batch().Change && id != first.id {
				all = append(all, step{id, history, at})
			}
		}
	}
	return all
}

// forgotten has a sentence for each loan or component that a loan's step may have written, and
// whose history no longer reaches back to that step.
func (q request) forgotten(c change) (sentences []string) {
	for _, s := range c {
		key := "loan"
		if s.after().Table == book.Loans {
			key = "component"
		}
		partners := s.after().IDs(key)
		if before := s.before(); before != nil {
			partners = append(partners, before.IDs(key)...)
		}
		for _, id := range partners {
			history := q.History(id)
			if len(history) == 0 || slices.ContainsFunc(c, func(other step) bool { return other.id == id }) {
				continue
			}
			if oldest := history[len(history)-1]; oldest.Revision > 1 && oldest.Batch.Sequence > c.batch().Sequence {
				sentences = append(sentences, fmt.Sprintf("%.100q %s", history[0].Name(), noEarlierVersion))
			}
		}
	}
	return sentences
}

// reverse gives the edits that take a change back, and says what has to stay because somebody
// has built on it.
func (q request) reverse(c change) (edits []book.Edit, kept []string) {
	own := make(map[book.ID]bool, len(c))
	for _, s := range c {
		own[s.id] = true
	}
	for _, s := range c {
		before := s.before()
		after := s.after()
		now := step{s.id, s.history, 0}.after()
		keep := func(format string, args ...any) {
			kept = append(kept, fmt.Sprintf("%.100q ", now.Name())+fmt.Sprintf(format, args...))
		}
		switch {
		case before == nil:
			keep(noEarlierVersion)
		case after.Removed && now.Removed && !before.Removed:
			edits = append(edits, book.Edit{Row: now, Fields: before.Fields})
		case after.Removed, now.Removed, s.undone():
		case !before.Removed:
			merged, conflicts := book.Merge(after.Fields, before.Fields, now.Fields)
			if len(conflicts) > 0 {
				keep("keeps its %s, which was changed again since", strings.Join(conflicts, ", "))
			}
			if merged != now.Fields {
				edits = append(edits, book.Edit{Row: now, Fields: merged})
			}
		case now.Fields != after.Fields:
			keep("stays, because it was changed since")
		default:
			if user := q.linkedFrom(s.id, own); user != nil {
				keep("stays, because %.100q links to it", user.Name())
			} else {
				edits = append(edits, book.Edit{Row: now, Remove: true})
			}
		}
	}
	return edits, kept
}

// undone tells that a later undo has put the row back to what it was before the step.
func (s step) undone() bool {
	for _, v := range s.history[:s.at] {
		if v.Cause == "undo" && book.Fields(v.Text()) == s.before().Fields {
			return true
		}
	}
	return false
}

// linkedFrom is a row outside own that would lose its link if a row were removed, or nil.
// Links to a device's component stay valid.
func (q request) linkedFrom(id book.ID, own map[book.ID]bool) *book.Row {
	row := q.Row(id)
	if row.Facts != nil && book.Automatic(row.Facts).ID == id {
		return nil
	}
	for _, l := range q.Backlinks(row) {
		if !own[l.Row.ID] {
			return l.Row
		}
	}
	return nil
}
