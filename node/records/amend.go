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
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/view"
)

// Editor orders changes from this machine.
type Editor struct {
	View      *view.Cache
	Proposer  proposer.Proposer
	Documents *documents.Client
	Log       *slog.Logger
}

// Settle is how long a write waits for this machine's own View to have it.
const Settle = 5 * time.Second

// Propose orders a command and waits until this machine's View has it.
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

// CatchUp waits a moment for news, after a change has turned out to be stale.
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

// Amendment is what one command changes, all or nothing.
type Amendment struct {
	// Entries are signed entries of the trust log that the rest builds on.
	Entries []*warrenv1.Statement
	Members []*warrenv1.MemberChange
	Sites   []*warrenv1.SiteChange
}

func (a Amendment) empty() bool { return len(a.Members)+len(a.Sites) == 0 }

// Preview is the log as an amendment without entries would make it.
func (a Amendment) Preview(log *trust.Log) (*trust.Log, error) {
	after, err := log.Would(&warrenv1.Change{Members: a.Members, Sites: a.Sites})
	if err != nil {
		return nil, Unchangeable(err)
	}
	return after, checkCustomers(log, after, a.Members)
}

// Amend signs what draft gives with the key of an admin or a manager, and waits until it is
// ordered. Where others sign at the same moment, it drafts again on top of theirs.
// An empty amendment is a success.
func (e *Editor) Amend(ctx context.Context, key ed25519.PrivateKey, draft func(view.Now) (Amendment, error)) (revision uint64, err error) {
	const tries = 30
	var last [32]byte
	var unheard uint64
	for range tries {
		now := e.View.Now()
		// Recovered controllers may lack the last changes, and take one by an admin
		// revoked since only together with what another signs on top of it.
		if head := now.Log.LastChange(); head == last && unheard < now.Log.Changed() {
			unheard++
		} else {
			last = head
			unheard = 0
		}
		a, err := draft(now)
		if err != nil || a.empty() {
			return now.Revision, err
		}
		after, err := a.Sign(now.Log, key)
		if err != nil {
			return 0, Unchangeable(err)
		}
		if err := e.CheckNames(ctx, now.Log, after); err != nil {
			return 0, err
		}
		if len(a.Entries) > 0 {
			unheard = 0 // a refusal more likely means that the log has grown
		}
		revision, err = e.Propose(ctx, &warrenv1.MembersChanged{Entries: a.Entries, Changes: after.Changes(now.Log.Changed() - unheard)})
		switch sites := after.HasSiteChanges(); {
		case err == nil:
			return revision, nil
		case errors.Is(err, state.ErrEarly), strings.Contains(err.Error(), command.ErrUnknownKind.Error()): // the latter by an older controller
			return 0, e.Early(sites)
		case errors.Is(err, state.ErrInvalid) && sites && now.Log.ChangedBeforeSites() == now.Log.Changed():
			return 0, e.Early(sites) // it verified here, so the leader cannot read it
		case !errors.Is(err, state.ErrStale):
			return 0, err
		}
		if err := e.CatchUp(ctx); err != nil {
			return 0, err
		}
	}
	return 0, fault.New(fault.Unavailable, "too many changes at once").Try("again")
}

// Sign gives the log that has the amendment, in as many changes as it takes.
func (a Amendment) Sign(log *trust.Log, key ed25519.PrivateKey) (*trust.Log, error) {
	log, err := log.Append(a.Entries...)
	for err == nil && !a.empty() {
		members := min(len(a.Members), trust.MaxMembers)
		sites := min(len(a.Sites), trust.MaxMembers)
		c := log.DraftChange(time.Now(), a.Members[:members]...)
		c.Sites = a.Sites[:sites]
		a.Members = a.Members[members:]
		a.Sites = a.Sites[sites:]
		var signed *warrenv1.Statement
		if signed, err = trust.SignChange(c, key); err == nil {
			log, err = log.Amend(log, signed)
		}
	}
	return log, err
}

// Early says what keeps the records of machines, or of sites and clients, from being
// changed.
func (e *Editor) Early(sites bool) error {
	what := "machines can be changed"
	older := e.View.Older(true)
	if sites {
		what, older = "routes, hosts and WireGuard clients can be added", e.View.WithoutSites(true)
	}
	if len(older) == 0 {
		return fault.New(fault.Unavailable, "%s once every controller has this version of warren", what).
			Because("early").Try("again in a moment; warren controllers lists them")
	}
	return fault.New(fault.Unavailable, "%s once every controller has this version of warren, but %s", what, fault.RunOlder(older)).
		Because("early").Try("upgrade %s", older[0])
}

// Unchangeable is why a change does not hold, for people.
func Unchangeable(err error) error {
	reason := func(kind error) string { return strings.TrimPrefix(err.Error(), kind.Error()+": ") }
	switch {
	case errors.Is(err, trust.ErrDuplicate):
		return fault.New(fault.Conflict, "%w", err).Try("another name; the name that a machine joined under stays reserved for it")
	case errors.Is(err, trust.ErrOverlap):
		return fault.New(fault.Conflict, "%s", reason(trust.ErrOverlap)).Try("warren gateway routes")
	case errors.Is(err, trust.ErrInvalid):
		return fault.New(fault.Invalid, "%s", reason(trust.ErrInvalid))
	case errors.Is(err, trust.ErrUnauthorised), errors.Is(err, trust.ErrRevoked):
		return fault.New(fault.Denied, "%w", err)
	}
	return err
}
