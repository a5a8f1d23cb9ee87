package records

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/view"
)

// The trust log has two hash chains: entries, which admit members, and changes, which edit the
// records of members and sites. A change names its predecessor, so the controllers reject it as
// stale if another was committed first. It is then drafted and signed again, from a newer snapshot
// (view.Now) of this machine's copy of the log.

// Editor signs changes to the mesh's records on this machine, and has the controllers commit them.
type Editor struct {
	View      *view.Cache
	Proposer  proposer.Proposer
	Documents *documents.Client
	Log       *slog.Logger
	// Renaming lists the features' dependents of a rename. It may be nil.
	Renaming func(context.Context, Rename) ([]Dependent, error)
}

// Settle is how long a write waits to appear in this machine's View, its copy of the mesh's state.
const Settle = 5 * time.Second

// Propose commits a command, and waits up to Settle for this machine's View to include it.
func (e *Editor) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	revision, err := e.Proposer.Propose(ctx, body)
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, Settle)
	defer cancel()
	if err := e.View.Await(ctx, revision); err != nil {
		e.Log.Warn("change was ordered but has not come back yet", "revision", revision)
	}
	return revision, nil
}

// CatchUp waits briefly for an update of the View, after a change was rejected as stale.
func (e *Editor) CatchUp(ctx context.Context) error {
	select {
	case <-e.View.Watch():
		return nil
	case <-time.After(200 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Amendment is a set of changes to members and sites that one command applies atomically.
type Amendment struct {
	// Entries are signed entries of the trust log that the rest builds on.
	Entries []*warrenv1.Statement
	Members []*warrenv1.MemberChange
	Sites   []*warrenv1.SiteChange
}

func (a Amendment) isEmpty() bool { return len(a.Members)+len(a.Sites) == 0 }

// Preview returns the log as it would be after the amendment. It ignores Entries.
func (a Amendment) Preview(log *trust.Log) (*trust.Log, error) {
	after, err := log.Would(&warrenv1.Change{Members: a.Members, Sites: a.Sites})
	if err != nil {
		return nil, Unchangeable(err)
	}
	return after, checkCustomers(log, after, a.Members)
}

// Amend signs the amendment that draft returns with an admin's or a manager's key, and waits until
// it is committed. If a concurrent change comes first, it calls draft again with the newer state.
// An empty amendment is a success.
func (e *Editor) Amend(ctx context.Context, key ed25519.PrivateKey, draft func(view.Now) (Amendment, error)) (revision uint64, err error) {
	const tries = 30
	var lastHead [32]byte
	var resendCount uint64
	for range tries {
		snapshot := e.View.Now()
		changeCount := snapshot.Log.Changed()

		// Recovered controllers may lack the latest changes, and accept a change by a since-revoked
		// admin only together with a later change by another signer. So while the head stays the
		// same, each retry includes one more of the earlier changes.
		if head := snapshot.Log.LastChange(); head == lastHead && resendCount < changeCount {
			resendCount++
		} else {
			lastHead = head
			resendCount = 0
		}

		amendment, err := draft(snapshot)
		if err != nil || amendment.isEmpty() {
			return snapshot.Revision, err
		}
		after, err := amendment.Sign(snapshot.Log, key)
		if err != nil {
			return 0, Unchangeable(err)
		}
		if err := e.CheckNames(ctx, snapshot.Log, after); err != nil {
			return 0, err
		}

		if len(amendment.Entries) > 0 {
			resendCount = 0 // a refusal more likely means that the log has grown
		}
		changes := after.Changes(changeCount - resendCount)
		revision, err = e.Propose(ctx, &warrenv1.MembersChanged{Entries: amendment.Entries, Changes: changes})

		switch {
		case err == nil:
			return revision, nil
		case !errors.Is(err, state.ErrStale): // only a stale change is retried
			return 0, err
		}

		if err := e.CatchUp(ctx); err != nil {
			return 0, err
		}
	}
	return 0, fault.New(fault.Unavailable, "too many changes at once").Try("again").Says(fault.TooManyChanges)
}

// Sign signs the amendment, split into as many changes as needed, and returns the resulting log.
func (a Amendment) Sign(log *trust.Log, key ed25519.PrivateKey) (*trust.Log, error) {
	log, err := log.Append(a.Entries...)
	for err == nil && !a.isEmpty() {
		members := min(len(a.Members), trust.MaxMembers)
		sites := min(len(a.Sites), trust.MaxMembers)
		c := log.DraftChange(time.Now(), a.Members[:members]...)
		c.Sites = a.Sites[:sites]
		a.Members = a.Members[members:]
		a.Sites = a.Sites[sites:]

		var signed *warrenv1.Statement
		if signed, err = trust.SignChange(c, key); err == nil {
			log, err = log.Amend(log, signed) // verifies and appends the change
		}
	}
	return log, err
}

// Unchangeable converts the trust log's rejection of a change into an error for the user.
func Unchangeable(err error) error {
	reason := func(kind error) string { return strings.TrimPrefix(err.Error(), kind.Error()+": ") }
	switch {
	case errors.Is(err, trust.ErrDuplicate):
		return fault.New(fault.Conflict, "%w", err).Try("another name; the name that a machine joined under stays reserved for it").Says(fault.NameReserved)
	case errors.Is(err, trust.ErrOverlap):
		return fault.New(fault.Conflict, "%s", reason(trust.ErrOverlap)).Try("warren gateway routes").Says(fault.RoutesOverlap, reason(trust.ErrOverlap))
	case errors.Is(err, trust.ErrInvalid):
		return fault.New(fault.Invalid, "%s", reason(trust.ErrInvalid))
	case errors.Is(err, trust.ErrUnauthorised), errors.Is(err, trust.ErrRevoked):
		return fault.New(fault.Denied, "%w", err)
	}
	return err
}
