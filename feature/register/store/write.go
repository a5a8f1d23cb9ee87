package store

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/rows"
	"warren/consensus/state"
	"warren/feature/register/book"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/proposer"
)

// Change is edits that are undone together.
type Change struct {
	// Cause is one word for the history: "edit", "import", "undo", "erase".
	Cause string
	// Edits name each row once. Those that fit into one command, which is up to 500 and
	// commandBytes, are written all or none, and more in their order.
	Edits []book.Edit
	// Progress, unless nil, is told how many edits are done.
	Progress func(done int)
}

// Written is what a Change has done, also where it failed half-way.
type Written struct {
	// Change is the ID to undo it by, if Rows is not 0.
	Change book.ID
	// Rows counts those that got a new version. An edit that changes nothing writes nothing.
	Rows int
}

// Conflict says that somebody else has removed a row, or changed the same fields.
type Conflict struct {
	Edit   book.Edit
	Theirs book.Row
	Keys   []string
}

func (c *Conflict) Error() string {
	who := "somebody"
	if c.Theirs.Batch != nil {
		who = c.Theirs.Batch.Author
	}
	switch {
	case c.Theirs.Removed:
		return fmt.Sprintf("%s has removed %.100q meanwhile", who, c.Edit.Row.Name())
	case len(c.Keys) == 0:
		return fmt.Sprintf("%s has changed %.100q meanwhile", who, c.Edit.Row.Name())
	}
	return fmt.Sprintf("%s has changed %s of %.100q meanwhile", who, strings.Join(c.Keys, ", "), c.Edit.Row.Name())
}

// commandBytes bounds the texts of one command, and leaves room for their signatures.
const commandBytes = command.MaxSize * 2 / 3

// Write signs a change as the local caller of ctx, and returns when it is ordered and the
// next Open has it. What others have changed meanwhile is kept; where that is the same field,
// the error has a *Conflict in its chain.
func (r *Register) Write(ctx context.Context, c Change) (Written, error) {
	out := Written{Change: rows.NewID()}
	t, key, err := r.Host.Caller.Person(ctx)
	if err != nil {
		return out, err
	}
	if r.early() {
		return out, r.heldBack()
	}
	rights := r.Host.Machine.View.RegisterRights(t)
	for _, e := range c.Edits {
		if err := cmp.Or(MayWrite(rights, e.Row.Customer), CheckSize(e)); err != nil {
			return out, err
		}
	}
	for done := 0; done < len(c.Edits); {
		n, size := 0, 0
		for ; done+n < len(c.Edits) && n < rows.MaxRows && size < commandBytes; n++ {
			size += len(c.Edits[done+n].Fields)
		}
		written, err := r.writeSome(ctx, key, rows.Draft{Cause: c.Cause, Change: out.Change}, c.Edits[done:done+n])
		if err != nil {
			return out, r.refused(err, out, done > 0 || len(c.Edits) > n)
		}
		done += n
		out.Rows += written
		if c.Progress != nil {
			c.Progress(done)
		}
	}
	r.copy.refresh(ctx)
	return out, nil
}

// CheckSize refuses a row that is too long.
func CheckSize(e book.Edit) error {
	if len(e.Fields) <= rows.MaxText {
		return nil
	}
	return fault.New(fault.Invalid, "the row %.100q would have %d KiB, and a row may have %d", (&book.Row{ID: e.Row.ID, Fields: e.Fields}).Name(), len(e.Fields)>>10+1, rows.MaxText>>10).
		Try("a shorter text, or a link to it")
}

// writeSome orders the edits of one command.
func (r *Register) writeSome(ctx context.Context, key ed25519.PrivateKey, d rows.Draft, edits []book.Edit) (written int, err error) {
	var signed *warrenv1.RowsChanged
	giveUp := time.Now().Add(proposer.Patience)
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		if signed == nil {
			if signed, written, err = r.sign(key, d, edits); err != nil || written == 0 {
				return 0, err
			}
		}
		_, err = r.Host.Records.Proposer.Propose(ctx, signed)
		stale := errors.Is(err, state.ErrStale)
		if err == nil || !stale && fault.KindOf(err) != fault.Unavailable || time.Now().After(giveUp) || !retry.Pause(ctx, retry.Jitter(pause)) {
			return written, err
		}
		if stale {
			signed = nil
			r.copy.refresh(ctx)
		}
	}
}

// sign makes one batch for each table and customer, on top of the copy.
func (r *Register) sign(key ed25519.PrivateKey, d rows.Draft, edits []book.Edit) (_ *warrenv1.RowsChanged, written int, _ error) {
	var drafts []rows.Draft
	signed := r.copy.now()
	for _, e := range edits {
		next, changes, err := nextVersion(e, signed.History(e.Row.ID))
		if err != nil {
			return nil, 0, err
		}
		if !changes {
			continue
		}
		i := slices.IndexFunc(drafts, func(d rows.Draft) bool { return d.Table == e.Row.Table && d.Customer == e.Row.Customer })
		if i < 0 {
			d.Table, d.Customer = e.Row.Table, e.Row.Customer
			i = len(drafts)
			drafts = append(drafts, d)
		}
		drafts[i].Rows = append(drafts[i].Rows, next)
		written++
	}
	out := &warrenv1.RowsChanged{}
	for _, d := range drafts {
		batch, err := d.Sign(r.Host.Machine.Mesh, key)
		if err != nil {
			return nil, 0, err
		}
		out.Batches = append(out.Batches, batch)
	}
	return out, written, nil
}

// nextVersion is what e makes of a row with this history.
func nextVersion(e book.Edit, history []rows.Version) (_ rows.DraftRow, changes bool, _ error) {
	now := book.Row{Removed: true}
	if len(history) > 0 {
		now = book.RowOf(e.Row.ID, history[0])
	}
	next := rows.DraftRow{ID: e.Row.ID, Revision: now.Revision + 1, Text: string(e.Fields), Removed: e.Remove, Erases: e.Erase}
	switch unchanged := now.Revision == e.Row.Revision; {
	case e.Remove && now.Removed:
		return next, e.Erase && len(history) > 1, nil
	case e.Remove && (unchanged || e.Erase):
		return next, true, nil
	case now.Removed && (unchanged || e.Row.Automatic):
		return next, !e.Row.Automatic || e.Fields != e.Row.Fields, nil
	case e.Remove || now.Removed:
		return next, false, &Conflict{Edit: e, Theirs: now}
	}
	merged, conflicts := e.Fields, []string(nil)
	if now.Revision != e.Row.Revision {
		merged, conflicts = book.Merge(e.Row.Fields, e.Fields, now.Fields)
	}
	if len(conflicts) > 0 {
		return next, false, &Conflict{e, now, conflicts}
	}
	next.Text = string(merged)
	return next, merged != now.Fields || e.Erase && len(history) > 1, nil
}

// early tells that some controller is too old for the register.
func (r *Register) early() bool {
	return len(r.Host.Machine.View.ControllersBefore(command.RowsSince)) > 0
}

func (r *Register) heldBack() *fault.Error {
	const needs = "the register can be written once every controller has this version of warren"
	if older := r.Host.Machine.View.ControllersBefore(command.RowsSince); len(older) > 0 {
		return fault.New(fault.Unavailable, "%s, but %s", needs, fault.RunOlder(older)).Because("early").Try("upgrade %s", older[0])
	}
	return fault.New(fault.Unavailable, needs).Because("early").Try("again in a moment; warren controllers lists them")
}

// refused says for people why a change stopped, and what stays of a long one.
func (r *Register) refused(err error, w Written, long bool) error {
	f := fault.Of(err)
	switch {
	case errors.As(err, new(*Conflict)):
		f = fault.New(fault.Conflict, "%w", err).Try("again, after looking at the row")
	case errors.Is(err, state.ErrEarly):
		f = r.heldBack()
	case errors.Is(err, state.ErrFull):
		f = fault.New(fault.Conflict, "the register is full: with their history, rows may take %d MiB", rows.MaxBytes>>20).Because("full").
			Try("warren register erase, for rows that you no longer need")
	}
	if !long || w.Rows == 0 {
		return f
	}
	return fault.New(f.Kind, "it stopped after %d rows: %w", w.Rows, errors.New(f.Message)).Because(f.Reason).
		Try("the same again, which adds only what is missing, or warren register undo %s", w.Change)
}
