package documents

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
)

// Writer signs and stores one draft of a document as this machine's technician. A document is a
// setting, such as the alert rules or a saved search, with numbered revisions.
//
// Writing is optimistic: the Writer reads the history from any controller, signs the draft as the
// next revision, and proposes it to the Raft leader. The leader refuses with state.ErrStale if that
// history was outdated, and the Writer then starts again.
//
// So a draft that was made from an earlier version has to say so, or it would undo a colleague's
// change. One that was made beforehand, such as in a dialog, sets IfRevision, and is refused. One
// that can be made again is written with Edit, and both changes count. A draft with neither
// replaces whatever is in force, which suits only a text that is given whole.
type Writer struct {
	client *Client
	Author trust.Technician
	key    ed25519.PrivateKey
	Kind   document.Kind // the rules for the draft's kind of document
	Draft  document.Draft
	// IfRevision, if set, is the only revision that may be replaced. 0 stands for no document. Revisions
	// start again an hour after a removal, so whatever people keep open names the unique revision.
	IfRevision *uint64
	DryRun     bool
	// ComparesBody says that the draft repeats the version in force if it has the same body, also
	// for a kind that has names or secrets.
	ComparesBody bool

	// sawNoVersion is true if the last attempt read an empty history.
	sawNoVersion bool
}

// Delete removes a document.
func (c *Client) Delete(ctx context.Context, kind, name string) (*fleetv1.DocumentVersion, error) {
	return c.Write(ctx, document.Draft{Kind: kind, Name: name, Deleted: true}, nil)
}

// Write signs and stores a draft whose body the caller has checked. ifRevision is as in Writer.
func (c *Client) Write(ctx context.Context, d document.Draft, ifRevision *uint64) (*fleetv1.DocumentVersion, error) {
	w, err := c.NewWriter(ctx, d)
	if err != nil {
		return nil, err
	}
	w.IfRevision = ifRevision
	return w.Write(ctx)
}

// NewWriter returns a Writer for a draft, after making the checks that need no controller.
func (c *Client) NewWriter(ctx context.Context, d document.Draft) (*Writer, error) {
	kind, known := document.KindOf(d.Kind)

	// Get the key of a technician with the role that the kind requires.
	signer := c.Caller.Signer // any technician
	if kind.Delegable {
		signer = c.Caller.Manager // an admin, or the manager of a customer
	} else if kind.Admin {
		signer = c.Caller.Admin
	}

	author, key, err := signer(ctx)
	if err == nil {
		err = CheckMayWrite(c.View, author, d.Kind, d.Customer)
	}
	switch {
	case err != nil:
		return nil, err
	case !known:
		return nil, fault.New(fault.Invalid, "there are no documents of kind %.40q", d.Kind).Try("rules, receivers, storage, silence, search or report")
	case kind.Named && !identity.ValidName(d.Name):
		return nil, fault.New(fault.Invalid, "a %s cannot be named %.70q", d.Kind, d.Name).Try("up to %d of a-z, 0-9 and '-'", identity.MaxName).
			Says(fault.BadName, d.Name)
	case len(d.Body) > kind.MaxBody:
		return nil, fault.New(fault.Invalid, "a %s document may have at most %d KiB", d.Kind, kind.MaxBody>>10).Try("a shorter one").
			Says(fault.TextTooLong, strconv.Itoa(kind.MaxBody))
	}

	if err := c.View.GateControllers(kind.Since, fmt.Sprintf("documents of kind %q can be stored", d.Kind)); err != nil {
		return nil, err
	}
	return &Writer{client: c, Author: author, key: key, Kind: kind, Draft: d}, nil
}

// hiddenNamePause is the length of the retry pause at which Write stops blaming a lagging
// controller for refusals of a seemingly new document, and concludes that its name is taken.
const hiddenNamePause = time.Second / 2

// Write commits the draft as the next revision.
func (w *Writer) Write(ctx context.Context) (*fleetv1.DocumentVersion, error) {
	return w.Edit(ctx, func(*fleetv1.DocumentVersion) error { return nil })
}

// ErrUnchanged is returned by an edit that leaves the document as it is. Edit then succeeds.
var ErrUnchanged = errors.New("the document needs no change")

// Edit calls edit, which completes w.Draft from the version in force or nil, and commits the draft as
// the next revision. It starts again if somebody else wrote first, or if the controller that it read
// from was lagging.
func (w *Writer) Edit(ctx context.Context, edit func(old *fleetv1.DocumentVersion) error) (*fleetv1.DocumentVersion, error) {
	timeout := time.After(proposer.Patience)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		v, err := w.tryWrite(ctx, edit)
		if !errors.Is(err, state.ErrStale) {
			return v, w.explainRefusal(err)
		}

		// All customers share one namespace, so a document hidden from this machine may have the
		// name.
		if c := w.client; w.sawNoVersion && pause >= hiddenNamePause && c.View.Shown(c.Caller.Self).Hides() {
			return nil, fault.New(fault.Conflict, "the name %q is not available", w.Draft.Name).Try("another name, such as one with your customer's code").
				Says(fault.NameInUse, w.Draft.Name)
		}

		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timeout:
			return nil, fault.New(fault.Unavailable, "the document keeps changing, or a controller is behind the others").Try("again, then warren controllers").
				Says(fault.TooManyChanges)
		case <-time.After(pause):
		}
	}
}

// EditMessage is Edit for a body that is a protobuf message. It decodes the version in force into body,
// which stays empty if there is none, and signs what edit has made of it.
func (w *Writer) EditMessage(ctx context.Context, body proto.Message, edit func() error) error {
	_, err := w.Edit(ctx, func(old *fleetv1.DocumentVersion) (err error) {
		if err := proto.Unmarshal(old.GetBody(), body); err != nil {
			return fault.New(fault.Conflict, "this machine cannot read %s: %w", titleOf(w.Draft.Kind, w.Draft.Name), err).Try("again after upgrading it").
				Says(fault.ThisOutdated)
		}
		if err := edit(); err != nil {
			return err
		}
		w.Draft.Body, err = proto.Marshal(body)
		return err
	})
	return err
}

// tryWrite reads the document's history, and signs and proposes the next revision once.
func (w *Writer) tryWrite(ctx context.Context, edit func(old *fleetv1.DocumentVersion) error) (*fleetv1.DocumentVersion, error) {
	c := w.client
	history, err := c.Read(ctx, w.Draft.Kind, &w.Draft.Name)
	if err != nil {
		return nil, err
	}

	old := history.InForce()
	mayBeBehind := w.IfRevision != nil && *w.IfRevision > old.GetRevision() && !hasRevision(old, *w.IfRevision)
	if mayBeBehind {
		if err := w.confirmWithLeader(ctx, old); err != nil {
			return nil, err
		}
	}
	if err := CheckRevision(w.Draft.Kind, w.Draft.Name, old, w.IfRevision); err != nil {
		return nil, err
	}

	err = edit(old)
	needsNoChange := errors.Is(err, ErrUnchanged)
	if err == nil {
		err = w.checkMayReplace(old)
	}
	if err != nil && !needsNoChange {
		return nil, err
	}
	if w.DryRun {
		return old, nil
	}

	draft := w.Draft
	if draft.Deleted {
		draft.Customer = old.GetCustomer()
	}
	draft.Revision = 1
	draft.Seen = history.sequence
	w.sawNoVersion = len(history.Versions) == 0
	if len(history.Versions) > 0 {
		draft.Revision = history.Versions[0].GetRevision() + 1
	}

	if needsNoChange || w.isUnchanged(old) {
		// The write may be skipped only if the controller that returned old is not behind the
		// leader.
		if err := w.confirmWithLeader(ctx, old); err != nil {
			return nil, err
		}
		return old, nil
	}

	signed, err := draft.Sign(c.View.Now().Log, w.key)
	if err != nil {
		return nil, err
	}
	stateRevision, err := c.Proposer.Propose(ctx, &warrenv1.DocumentChanged{Change: &warrenv1.DocumentChanged_Document{Document: signed}})
	if err != nil {
		return nil, err
	}

	// Wait until reads return the new revision. It is committed, so a failure here is only logged.
	if _, err := c.Store().Await(ctx, &fleetv1.AwaitDocumentsRequest{Revision: stateRevision}); err != nil {
		c.Log.Warn("change was ordered but has not come back yet", "revision", stateRevision)
	}
	return &fleetv1.DocumentVersion{
		Kind: draft.Kind, Name: draft.Name, Revision: draft.Revision, Author: w.Author.Name, Time: history.Now.UnixMilli(),
		Body: draft.Body, Expires: max(0, draft.Expires.UnixMilli()), Deleted: draft.Deleted, Customer: draft.Customer,
		UniqueRevision: document.UniqueRevisionOf(identity.HashOf(signed.GetHeader())),
	}, nil
}

// checkMayReplace returns an error if the draft may not replace old, the version in force or nil.
func (w *Writer) checkMayReplace(old *fleetv1.DocumentVersion) error {
	// A technician may replace only their own documents. That rule does not apply to admins, to
	// attachments (Of), which go by their parent's author, or to kinds delegated to managers.
	mustBeAuthor := w.Kind.Of == "" && !w.Author.Admin && !w.Kind.Delegable
	switch d := w.Draft; {
	case old == nil && d.Deleted:
		return noDocument(d.Kind, d.Name)
	case old != nil && mustBeAuthor && old.GetAuthor() != w.Author.Name:
		return fault.New(fault.Denied, "%s %q belongs to %s", d.Kind, d.Name, old.GetAuthor()).Try("ask %s or an admin", old.GetAuthor()).
			Says(fault.BelongsTo, old.GetAuthor())
	}
	return nil
}

// isUnchanged reports whether the draft would only repeat old in the history. Without ComparesBody it
// compares only kinds that have a single document and no secrets. The documents with the hashes of
// the backup program and of packages count only while their author is an admin, so signing the same
// hashes again is a change.
func (w *Writer) isUnchanged(old *fleetv1.DocumentVersion) bool {
	if old == nil || w.Draft.Deleted {
		return false
	}

	isComparable := w.ComparesBody || !w.Kind.Sealed && !w.Kind.Named
	dependsOnAuthor := w.Draft.Kind == document.BackupProgram || w.Draft.Kind == document.Packages
	return isComparable && !dependsOnAuthor && bytes.Equal(old.GetBody(), w.Draft.Body)
}

// confirmWithLeader returns state.ErrStale unless old, which may be nil, is also in force on the leader.
func (w *Writer) confirmWithLeader(ctx context.Context, old *fleetv1.DocumentVersion) error {
	// Only the leader's revision is needed from this response, not the join requests that it lists.
	ledger, err := w.client.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return err
	}
	if _, err := w.client.Store().Await(ctx, &fleetv1.AwaitDocumentsRequest{Revision: ledger.GetRevision()}); err != nil {
		return err
	}

	stored, err := w.client.Read(ctx, w.Draft.Kind, &w.Draft.Name)
	if err == nil && stored.InForce().GetUniqueRevision() != old.GetUniqueRevision() {
		return state.ErrStale
	}
	return err
}

// explainRefusal turns the reason why the draft was not written into an error for the user.
func (w *Writer) explainRefusal(err error) error {
	isOfMonitoring := w.Kind.Since == 0 // these kinds share a quota
	switch {
	case errors.Is(err, state.ErrFull) && isOfMonitoring:
		return fault.New(fault.Conflict, "there is no room for more silences, saved searches and report schedules").Because("full").
			Try("again after removing some; warren alerts silences lists the silences").Says(fault.NoRoom)
	case errors.Is(err, state.ErrOften) && isOfMonitoring:
		return fault.New(fault.Conflict, "you have made too many changes in a short time").Because("often").
			Try("again in a minute; warren alerts maintenance silences many machines at once").Says(fault.TooManyChanges)
	case errors.Is(err, state.ErrDenied) && w.Kind.Delegable && !w.Author.Admin: // not this manager's customer
		return caller.Refusal(trust.OutsideMandate(fmt.Sprintf("no mandate of %s covers the %s %s", w.Author.Name, w.Draft.Kind, w.Draft.Name)))
	case errors.Is(err, state.ErrFull) && w.Kind.Job:
		return fault.New(fault.Conflict, "the controllers have no room for more jobs").Because("full").
			Try("warren run, which needs none; a job makes room %d days after it has expired or was cancelled", document.JobRetention/(24*time.Hour)).Says(fault.NoRoom)
	case errors.Is(err, state.ErrFull):
		return fault.New(fault.Conflict, "there is no room for more %ss", w.Draft.Kind).Because("full").Try("again after removing some").Says(fault.NoRoom)
	case errors.Is(err, state.ErrOften):
		return fault.New(fault.Conflict, "you have made too many changes in a short time").Because("often").Try("again in a minute").Says(fault.TooManyChanges)
	}
	return err
}
