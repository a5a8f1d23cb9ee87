package api

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/records"
	"warren/node/view"
)

// approvalsAtOnce is how many approvals go into one command.
const approvalsAtOnce = 50

// approver signs for the admin or manager who has made one request.
type approver struct {
	*Member
	who trust.Technician
	key ed25519.PrivateKey
	// bulk tells that nobody has compared the six words, so that only plain claims pass.
	bulk bool
	// stay is how long the approval lasts; 0 is without end.
	stay time.Duration
}

func approverOf(ctx context.Context) (a approver, err error) {
	a.Member = memberOf(ctx)
	a.who, a.key, err = a.Caller.Manager(ctx)
	return a, err
}

// Approve implements InviteService.
func (s inviteService) Approve(ctx context.Context, req *warrenv1.ApproveRequest) (*warrenv1.ApproveResponse, error) {
	a, err := approverOf(ctx)
	if err != nil {
		return nil, err
	}
	w, err := a.find(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	if req.GetShown() != w.shown {
		return nil, changedSinceShown(req)
	}
	if a.stay, err = a.stayOf(ctx, w, req.GetSeconds()); err != nil {
		return nil, err
	}
	approved, err := a.approve(ctx, w)
	if err != nil {
		return nil, err
	}
	return approved[0], nil
}

func changedSinceShown(req *warrenv1.ApproveRequest) *fault.Error {
	return fault.New(fault.Conflict, "the request of %q has changed since it was shown", req.GetId()).Try("warren pending")
}

// ApproveMany implements InviteService.
func (s inviteService) ApproveMany(ctx context.Context, req *warrenv1.ApproveManyRequest) (*warrenv1.ApproveManyResponse, error) {
	a, err := approverOf(ctx)
	if err != nil {
		return nil, err
	}
	a.bulk = true
	list, err := a.waiting(ctx)
	if err != nil {
		return nil, err
	}
	byID := map[string]waiting{}
	for _, w := range list {
		byID[w.claim.Node.String()] = w
	}
	out := &warrenv1.ApproveManyResponse{Failed: map[string]string{}}
	var newcomers, members []waiting
	for _, one := range req.GetClaims() {
		switch w, waits := byID[one.GetId()]; {
		case !waits:
			out.Failed[one.GetId()] = "it is no longer waiting"
		case one.GetShown() != w.shown:
			out.Failed[one.GetId()] = changedSinceShown(one).Message
		case w.unconfirmed:
			members = append(members, w)
		default:
			newcomers = append(newcomers, w)
		}
	}
	for _, alike := range [][]waiting{newcomers, members} {
		for batch := range slices.Chunk(alike, approvalsAtOnce) {
			a.approveBatch(ctx, batch, out)
		}
	}
	return out, nil
}

// approveBatch notes in out what has become of each claim. It halves a batch that is refused, so
// that one claim does not hold up the others.
func (a approver) approveBatch(ctx context.Context, batch []waiting, out *warrenv1.ApproveManyResponse) {
	approved, err := a.approve(ctx, batch...)
	switch {
	case err == nil:
		out.Approved = append(out.Approved, approved...)
	case len(batch) > 1 && fault.KindOf(err) != fault.Unavailable:
		a.approveBatch(ctx, batch[:len(batch)/2], out)
		a.approveBatch(ctx, batch[len(batch)/2:], out)
	default:
		for _, w := range batch {
			out.Failed[w.claim.Node.String()] = fault.Of(err).Message
		}
	}
}

// approve admits newcomers or confirms members by one command, all or none. batch has only one of
// the two kinds.
func (a approver) approve(ctx context.Context, batch ...waiting) (out []*warrenv1.ApproveResponse, _ error) {
	order := a.admit
	if batch[0].unconfirmed {
		order = a.confirm
	}
	// What is ordered may come back to this machine later, so the answer is from the signed log.
	after, err := order(ctx, batch)
	if err != nil {
		return nil, caller.Refusal(err)
	}
	for _, w := range batch {
		d, _ := after.Device(w.claim.Node)
		one := &warrenv1.ApproveResponse{Id: d.ID.String(), Name: d.Name, Addresses: directory.Addresses(after, d), Confirmed: w.unconfirmed}
		if d.Final {
			one.Until = d.NotAfter.Unix()
		}
		if t, ok := after.Technician(w.claim.Technician); ok {
			one.Person, one.Offer = t.Name, a.offer(t)
		}
		out = append(out, one)
	}
	return out, nil
}

// check gives a claim the name that it gets on top of log, or says why it cannot be approved.
func (a approver) check(log *trust.Log, w waiting, isSource func(string) bool) (waiting, error) {
	if shown := a.pendingOf(log, w, a.who); a.bulk && !shown.GetPlain() {
		return w, fault.New(fault.Conflict, "%s", strings.Join(append(shown.GetWarnings(), "it needs an approval of its own"), "; "))
	}
	w.claim.Name = a.unusedName(log, w, a.who, isSource)
	err := cmp.Or(
		w.checkMandate(a.who, w.claim.Name),
		platform.SystemMayBe(w.claim.Facts["os"], w.claim.Name, w.invite.Role),
		a.checkNamesake(w),
	)
	if err != nil || w.unconfirmed {
		return w, err
	}
	if w.claim.Format() < a.View.Now().Needs() || a.stay != 0 && w.claim.Format() < command.CustomersSince {
		return w, enrol.TooOld(w.claim.Name)
	}
	return w, records.CheckNewGateway(a.log(), w.claim.Name, w.invite)
}

// admit orders the first records of newcomers, and gives the log that has them.
func (a approver) admit(ctx context.Context, batch []waiting) (after *trust.Log, _ error) {
	const otherName = "warren reject %s, then join under another name"
	isSource := a.Records.SourceLookup(ctx, len(batch))
	err := a.Records.Append(ctx, func(before *trust.Log) ([]*warrenv1.Statement, error) {
		after = before
		for _, w := range batch {
			w, err := a.check(after, w, isSource)
			if err != nil {
				return nil, err
			}
			entries, err := enrol.AdmitFor(after, w.invite, w.claim, a.key, time.Now(), a.stay)
			if err != nil {
				return nil, fault.New(fault.Conflict, "%q cannot join: %w", w.claim.Name, err).Try(otherName, w.claim.Node.Short())
			}
			if after, err = after.Append(entries...); err != nil {
				return nil, err
			}
		}
		if err := a.Records.CheckNames(ctx, before, after); err != nil {
			return nil, fault.Of(err).Try(otherName, batch[0].claim.Node.Short())
		}
		return after.Entries(before.Len()), nil
	})
	return after, err
}

// confirm orders the change that confirms members, and gives the log that has it.
func (a approver) confirm(ctx context.Context, batch []waiting) (after *trust.Log, _ error) {
	isSource := a.Records.SourceLookup(ctx, len(batch))
	_, err := a.Records.Amend(ctx, a.key, func(now view.Now) (all records.Amendment, _ error) {
		after = now.Log
		for _, w := range batch {
			named, err := a.check(after, w, isSource)
			if err != nil {
				return all, err
			}
			change := &warrenv1.MemberChange{Node: w.claim.Node[:], ConfirmedBy: a.who.Name}
			if named.claim.Name != w.claim.Name {
				change.Name = &named.claim.Name
			}
			if after, err = (records.Amendment{Members: []*warrenv1.MemberChange{change}}).Preview(after); err != nil {
				return all, err
			}
			all.Members = append(all.Members, change)
		}
		return all, nil
	})
	return after, err
}
