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

// approvalBatchSize is how many approvals go into one command.
const approvalBatchSize = 50

// approver approves claims, which are machines' requests to join, on behalf of the person who made
// one API request. That is an admin, or a manager, whose mandate covers one customer's devices.
//
// There are two kinds of approval. A newcomer is admitted by a new entry in the trust log, the
// signed history of membership. An unconfirmed machine has already joined, with restricted rights,
// through a link that needs no approval; it is confirmed by a change of its record.
type approver struct {
	*Member
	technician trust.Technician
	key        ed25519.PrivateKey
	// bulk is set if nobody has compared each machine's six-word phrase. Then only plain claims
	// pass: managed devices without warnings.
	bulk bool
	// duration is how long the membership lasts; 0 means that it does not end.
	duration time.Duration
}

func approverOf(ctx context.Context) (a approver, err error) {
	a.Member = memberOf(ctx)
	a.technician, a.key, err = a.Caller.Manager(ctx)
	return a, err
}

// Approve admits one waiting machine, or confirms an unconfirmed one. It implements InviteService.
func (s inviteService) Approve(ctx context.Context, req *warrenv1.ApproveRequest) (*warrenv1.ApproveResponse, error) {
	a, err := approverOf(ctx)
	if err != nil {
		return nil, err
	}

	p, err := a.findPending(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	// The request quotes the digest of the claim that the person has looked at.
	if req.GetShown() != p.digest {
		return nil, changedSinceShownError(req)
	}
	if a.duration, err = accessDuration(p, req.GetSeconds()); err != nil {
		return nil, err
	}
	if err := a.checkReplaces(p, req.GetReplaces()); err != nil {
		return nil, err
	}
	p.replaces = req.GetReplaces()

	approved, err := a.approveAtomically(ctx, p)
	if err != nil {
		return nil, err
	}
	return approved[0], nil
}

// checkReplaces refuses to give the technician of a claim the name of an earlier one, unless that
// one is revoked and of the same kind. name may be empty. Only admins can approve technicians.
func (a approver) checkReplaces(p pendingClaim, name string) error {
	old, known := a.visibleLog().TechnicianByName(name)
	switch {
	case name == "":
		return nil
	case !known || old.Name != name:
		return fault.New(fault.NotFound, "no technician %.70q in this mesh", name).Try("warren technicians").Says(fault.NoSuchName, name)
	case p.claim.Technician == nil:
		return fault.New(fault.Invalid, "%s joins without a technician, so it cannot replace one", p.claim.Name).Try("warren invite --role technician")
	case !old.Revoked:
		return fault.New(fault.Conflict, "%s is still a technician", name).Try("warren revoke %s --reason TEXT", name).Says(fault.StillTechnician, name)
	}
	if err := old.CheckSuccessor(p.invite.ServiceAccount); err != nil {
		return fault.New(fault.Invalid, "%w", err).Try("warren approve %s", p.claim.Node.Short())
	}
	return nil
}

func changedSinceShownError(req *warrenv1.ApproveRequest) *fault.Error {
	return fault.New(fault.Conflict, "the request of %q has changed since it was shown", req.GetId()).Try("warren pending").Says(fault.ChangedSinceShown)
}

// ApproveMany approves several claims, and reports each failure separately. It implements
// InviteService.
func (s inviteService) ApproveMany(ctx context.Context, req *warrenv1.ApproveManyRequest) (*warrenv1.ApproveManyResponse, error) {
	a, err := approverOf(ctx)
	if err != nil {
		return nil, err
	}
	a.bulk = true

	list, err := a.listPending(ctx)
	if err != nil {
		return nil, err
	}
	byID := map[string]pendingClaim{}
	for _, p := range list {
		byID[p.claim.Node.String()] = p
	}

	out := &warrenv1.ApproveManyResponse{Failed: map[string]string{}}
	var newcomers, unconfirmed []pendingClaim
	for _, claim := range req.GetClaims() {
		switch p, isPending := byID[claim.GetId()]; {
		case !isPending:
			out.Failed[claim.GetId()] = "it is no longer waiting"
		case claim.GetShown() != p.digest:
			out.Failed[claim.GetId()] = changedSinceShownError(claim).Message
		case p.unconfirmed:
			unconfirmed = append(unconfirmed, p)
		default:
			newcomers = append(newcomers, p)
		}
	}

	for _, group := range [][]pendingClaim{newcomers, unconfirmed} {
		for batch := range slices.Chunk(group, approvalBatchSize) {
			a.approveBatch(ctx, batch, out)
		}
	}
	return out, nil
}

// approveBatch records the result for each claim in out. It splits a refused batch in half and
// retries, so that one bad claim does not hold up the others.
func (a approver) approveBatch(ctx context.Context, batch []pendingClaim, out *warrenv1.ApproveManyResponse) {
	approved, err := a.approveAtomically(ctx, batch...)
	switch {
	case err == nil:
		out.Approved = append(out.Approved, approved...)
	case len(batch) > 1 && fault.KindOf(err) != fault.Unavailable:
		a.approveBatch(ctx, batch[:len(batch)/2], out)
		a.approveBatch(ctx, batch[len(batch)/2:], out)
	default:
		for _, p := range batch {
			out.Failed[p.claim.Node.String()] = fault.Of(err).Message
		}
	}
}

// approveAtomically admits new machines or confirms members in one command, so all succeed or none.
// batch must not mix the two kinds.
func (a approver) approveAtomically(ctx context.Context, batch ...pendingClaim) (out []*warrenv1.ApproveResponse, _ error) {
	commit := a.admitNewcomers
	if batch[0].unconfirmed {
		commit = a.confirmMembers
	}

	// The commit may reach this machine's view later, so the response uses the log that was signed.
	after, err := commit(ctx, batch)
	if err != nil {
		return nil, caller.Refusal(err)
	}

	for _, p := range batch {
		d, _ := after.Device(p.claim.Node)
		result := &warrenv1.ApproveResponse{Id: d.ID.String(), Name: d.Name, Addresses: directory.Addresses(after, d), Confirmed: p.unconfirmed}
		if d.Final { // the membership is time-limited
			result.Until = d.NotAfter.Unix()
		}
		if t, ok := after.Technician(p.claim.Technician); ok {
			result.Person = t.Name
			result.Offer = a.suggestGrant(t)
		}
		out = append(out, result)
	}
	return out, nil
}

// checkClaim returns p with the name that the machine gets if it is added to log, or an error if it
// cannot be approved. isSource reports whether an agentless source already has a name.
func (a approver) checkClaim(log *trust.Log, p pendingClaim, isSource func(string) bool) (pendingClaim, error) {
	if description := a.describePending(log, p, a.technician); a.bulk && !description.GetPlain() {
		return p, fault.New(fault.Conflict, "%s", strings.Join(append(description.GetWarnings(), "it needs an approval of its own"), "; "))
	}

	p.claim.Name = a.unusedName(log, p, a.technician, isSource)
	err := cmp.Or(
		p.checkMandate(a.technician, p.claim.Name),
		platform.SystemMayBe(p.claim.Facts["os"], p.claim.Name, p.invite.Role),
		a.checkInheritedGrants(p),
	)
	if err != nil || p.unconfirmed {
		return p, err
	}

	// Refuse a release that could not read the mesh's state. A request that is older than the previous
	// release still counts otherwise, since its machine may have been updated while it waited.
	if max(p.claim.Format(), command.Previous) < a.View.Now().Needs() {
		return p, enrol.TooOld(p.claim.Name)
	}
	return p, records.CheckNewGateway(a.visibleLog(), p.claim.Name, p.invite)
}

// admitNewcomers commits the first records of new machines, and returns the log that includes them.
func (a approver) admitNewcomers(ctx context.Context, batch []pendingClaim) (after *trust.Log, _ error) {
	const renameHint = "warren reject %s, then join under another name"
	isSource := a.Records.SourceLookup(ctx, len(batch))
	err := a.Records.Append(ctx, func(before *trust.Log) ([]*warrenv1.Statement, error) {
		after = before
		for _, p := range batch {
			p, err := a.checkClaim(after, p, isSource)
			if err != nil {
				return nil, err
			}
			entries, err := enrol.Terms{Lifetime: a.duration, Replaces: p.replaces}.Admit(after, p.invite, p.claim, a.key, time.Now())
			if err != nil {
				return nil, fault.New(fault.Conflict, "%q cannot join: %w", p.claim.Name, err).Try(renameHint, p.claim.Node.Short())
			}
			if after, err = after.Append(entries...); err != nil {
				return nil, err
			}
		}

		if err := a.Records.CheckNames(ctx, before, after); err != nil {
			return nil, fault.Of(err).Try(renameHint, batch[0].claim.Node.Short())
		}
		return after.Entries(before.Len()), nil
	})
	return after, err
}

// confirmMembers commits the change that confirms members, and returns the log that includes it.
func (a approver) confirmMembers(ctx context.Context, batch []pendingClaim) (after *trust.Log, _ error) {
	isSource := a.Records.SourceLookup(ctx, len(batch))
	_, err := a.Records.Amend(ctx, a.key, func(snapshot view.Now) (amendment records.Amendment, _ error) {
		after = snapshot.Log
		for _, p := range batch {
			named, err := a.checkClaim(after, p, isSource)
			if err != nil {
				return amendment, err
			}

			change := &warrenv1.MemberChange{Node: p.claim.Node[:], ConfirmedBy: a.technician.Name}
			if named.claim.Name != p.claim.Name {
				change.Name = &named.claim.Name
			}
			// Apply the change to a trial log, so that the next claim sees its name as taken.
			if after, err = (records.Amendment{Members: []*warrenv1.MemberChange{change}}).Preview(after); err != nil {
				return amendment, err
			}
			amendment.Members = append(amendment.Members, change)
		}
		return amendment, nil
	})
	return after, err
}
