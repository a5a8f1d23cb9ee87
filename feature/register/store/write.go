package store

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strconv"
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

// Change is a list of edits that are written together, and can be undone together.
type Change struct {
	// Cause is the word that the rows' history shows for the change, such as "edit", "import",
	// "undo" or "erase".
	Cause string
	// Edits must name each row at most once. They are written in order, as one or more Raft
	// commands. A command holds up to rows.MaxRows edits and about commandBytes of text, and is
	// written whole or not at all.
	Edits []book.Edit
	// Progress, unless nil, is called after each command with the number of edits that are done.
	Progress func(done int)
}

// WriteResult says how much of a Change was written. It is valid even if the write failed half-way.
type WriteResult struct {
	// Change is the ID by which the change can be undone, if Rows is not 0.
	Change book.ID
	// Rows counts the rows that got a new version. An edit that changes nothing writes nothing.
	Rows int
}

// Conflict is the error for an edit of a row that somebody else has removed meanwhile, or has
// changed in the same fields. Theirs is the row as it is now, and Keys names the fields that both
// sides have changed.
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

// commandBytes limits the size of the rows' texts in one command, so that there is room for the
// signatures.
const commandBytes = command.MaxSize * 2 / 3

// Write signs a change as the local caller of ctx, and sends it to the controllers. Once Write has
// returned without an error, the next Open includes the change.
//
// Each edit is merged with the changes that others have made meanwhile. If somebody has changed the
// same field, the error wraps a *Conflict.
func (r *Register) Write(ctx context.Context, change Change) (WriteResult, error) {
	result := WriteResult{Change: rows.NewID()}
	technician, key, err := r.Host.Caller.Signer(ctx)
	if err != nil {
		return result, err
	}

	rights := r.Host.Machine.View.RegisterRights(technician)
	for _, e := range change.Edits {
		if err := cmp.Or(CheckMayWrite(rights, e.Row.Customer), CheckSize(e)); err != nil {
			return result, err
		}
	}

	for done := 0; done < len(change.Edits); {
		n := editsForOneCommand(change.Edits[done:])
		written, err := r.writeCommand(ctx, key, rows.Draft{Cause: change.Cause, Change: result.Change}, change.Edits[done:done+n])
		if err != nil {
			severalCommands := done > 0 || len(change.Edits) > n
			return result, r.explainWriteError(err, result, severalCommands)
		}

		done += n
		result.Rows += written
		if change.Progress != nil {
			change.Progress(done)
		}
	}

	r.copy.hasWritten.Store(true)
	r.copy.refresh(ctx)
	return result, nil
}

// editsForOneCommand returns how many of the first edits fit into one command.
func editsForOneCommand(edits []book.Edit) int {
	n := 0
	size := 0
	for n < len(edits) && n < rows.MaxRows && size < commandBytes {
		size += len(edits[n].Fields)
		n++
	}
	return n
}

// CheckSize returns an error if an edit would make its row too long.
func CheckSize(e book.Edit) error {
	if len(e.Fields) <= rows.MaxText {
		return nil
	}
	edited := &book.Row{ID: e.Row.ID, Fields: e.Fields}
	return fault.New(fault.Invalid, "the row %.100q would have %d KiB, and a row may have %d", edited.Name(), len(e.Fields)>>10+1, rows.MaxText>>10).
		Try("a shorter text, or a link to it").Says(fault.TextTooLong, strconv.Itoa(rows.MaxText))
}

// writeCommand signs edits as one command, proposes the command, and returns the number of rows
// written. While the controllers are unavailable, it repeats the same command. If they reject the
// command as based on outdated rows, it refreshes the copy and signs again.
func (r *Register) writeCommand(ctx context.Context, key ed25519.PrivateKey, template rows.Draft, edits []book.Edit) (written int, err error) {
	var signed *warrenv1.RowsChanged
	deadline := time.Now().Add(proposer.Patience)
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		if signed == nil {
			if signed, written, err = r.signEdits(key, template, edits); err != nil || written == 0 {
				return 0, err
			}
		}

		_, err = r.Host.Records.Proposer.Propose(ctx, signed)
		isStale := errors.Is(err, state.ErrStale)
		retryable := isStale || fault.KindOf(err) == fault.Unavailable
		if err == nil || !retryable || time.Now().After(deadline) {
			return written, err
		}

		if !retry.Pause(ctx, retry.Jitter(pause)) {
			return written, err
		}
		if isStale {
			signed = nil
			r.copy.refresh(ctx)
		}
	}
}

// signEdits merges edits with the rows in the copy, and signs one batch for each pair of table and
// customer. template supplies the batches' cause and change ID. written counts the rows that get a
// new version.
func (r *Register) signEdits(key ed25519.PrivateKey, template rows.Draft, edits []book.Edit) (_ *warrenv1.RowsChanged, written int, _ error) {
	var drafts []rows.Draft
	current := r.copy.currentRows()
	for _, e := range edits {
		next, needsWrite, err := nextVersion(e, current.History(e.Row.ID))
		if err != nil {
			return nil, 0, err
		}
		if !needsWrite {
			continue
		}

		i := slices.IndexFunc(drafts, func(d rows.Draft) bool { return d.Table == e.Row.Table && d.Customer == e.Row.Customer })
		if i < 0 {
			template.Table = e.Row.Table
			template.Customer = e.Row.Customer
			i = len(drafts)
			drafts = append(drafts, template)
		}
		drafts[i].Rows = append(drafts[i].Rows, next)
		written++
	}

	body := &warrenv1.RowsChanged{}
	for _, d := range drafts {
		batch, err := d.Sign(r.Host.Machine.Mesh, key)
		if err != nil {
			return nil, 0, err
		}
		body.Batches = append(body.Batches, batch)
	}
	return body, written, nil
}

// nextVersion applies an edit to a row with the given history, newest version first. It returns the
// row's next version, and whether that version has to be written. Any error is a *Conflict.
func nextVersion(e book.Edit, history []rows.Version) (_ rows.DraftRow, needsWrite bool, _ error) {
	// A row without history is treated like a removed one.
	current := book.Row{Removed: true}
	if len(history) > 0 {
		current = book.RowOf(e.Row.ID, history[0])
	}
	next := rows.DraftRow{ID: e.Row.ID, Revision: current.Revision + 1, Text: string(e.Fields), Removed: e.Remove, Erases: e.Erase}
	sawCurrent := current.Revision == e.Row.Revision
	erasesHistory := e.Erase && len(history) > 1

	switch {
	// The row is gone already, so there is at most a history to erase.
	case e.Remove && current.Removed:
		return next, erasesHistory, nil
	case e.Remove && (sawCurrent || e.Erase):
		return next, true, nil
	case current.Removed && (sawCurrent || e.Row.Automatic):
		// The row is added or brought back. A device's automatic component gets a stored row only
		// once somebody changes its fields.
		return next, !e.Row.Automatic || e.Fields != e.Row.Fields, nil
	// One side has removed the row while the other has changed it.
	case e.Remove || current.Removed:
		return next, false, &Conflict{Edit: e, Theirs: current}
	}

	merged := e.Fields
	var conflicts []string
	if !sawCurrent {
		merged, conflicts = book.Merge(e.Row.Fields, e.Fields, current.Fields)
	}
	if len(conflicts) > 0 {
		return next, false, &Conflict{e, current, conflicts}
	}
	next.Text = string(merged)
	return next, merged != current.Fields || erasesHistory, nil
}

// explainWriteError turns the error of a write into a message for people. If the change took
// several commands, the message also says how many rows were written, and how to finish or undo the
// change.
func (r *Register) explainWriteError(err error, result WriteResult, severalCommands bool) error {
	failure := fault.Of(err)
	switch {
	case errors.As(err, new(*Conflict)):
		failure = fault.New(fault.Conflict, "%w", err).Try("again, after looking at the row").Says(fault.ChangedSinceShown)
	case errors.Is(err, state.ErrFull):
		failure = fault.New(fault.Conflict, "the register is full: with their history, rows may take %d MiB", rows.MaxBytes>>20).Because("full").
			Try("warren register erase, for rows that you no longer need").Says(fault.NoRoom)
	}

	if !severalCommands || result.Rows == 0 {
		return failure
	}
	return fault.New(failure.Kind, "it stopped after %d rows: %w", result.Rows, errors.New(failure.Message)).Because(failure.Reason).
		Try("the same again, which adds only what is missing, or warren register undo %s", result.Change).Says(fault.StoppedAfter, fmt.Sprint(result.Rows))
}
