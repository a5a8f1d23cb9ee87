package catchup

import (
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Where a part of the log was given up, the replicated state lacks its revocations, and machines keep
// them locally (see trust.Log.Keep). This file has the controller refuse a recovery key and invites
// that are revoked in this way.

const (
	kindInvite      = warrenv1.RevocationKind_REVOCATION_KIND_INVITE
	kindRecoveryKey = warrenv1.RevocationKind_REVOCATION_KIND_RECOVERY_KEY
)

// KeptReports returns the kept revocations whose targets other machines still accept.
func KeptReports(log *trust.Log) (reports []*warrenv1.KeptRevocation) {
	for _, r := range log.Kept() {
		if log.StillAdmits(r) || r.GetKind() == kindRecoveryKey { // a key may have been replaced twice
			reports = append(reports, &warrenv1.KeptRevocation{Kind: r.GetKind(), Target: r.GetTarget(), Replacement: r.GetReplacement()})
		}
	}
	return reports
}

// noteKept records what a member, which may be this one, keeps.
func (c *Collector) noteKept(member identity.NodeID, reports []*warrenv1.KeptRevocation) {
	slices.SortStableFunc(reports, func(a, b *warrenv1.KeptRevocation) int {
		return trust.SignedAt(a.GetReplacement()).Compare(trust.SignedAt(b.GetReplacement()))
	})

	var relevant []*warrenv1.KeptRevocation
	for _, r := range reports {
		if r.GetReplacement() != nil {
			c.keepReplacement(r.GetReplacement())
		}
		if r.GetKind() == kindInvite {
			if !c.isRestoredInvite(r.GetTarget()) {
				continue
			}
			if err := c.cfg.View.KeepWithdrawal(r.GetTarget()); err != nil {
				c.cfg.Log.Error("revocation of an invite was not stored", "err", err)
			}
		}
		relevant = append(relevant, &warrenv1.KeptRevocation{Kind: r.GetKind(), Target: r.GetTarget(), Reporter: member[:]})
	}
	c.cfg.View.NoteKeptElsewhere(relevant)
}

func (c *Collector) keepReplacement(entry *warrenv1.Statement) {
	var restoredLen uint64
	if rescue := c.currentRescue(); trust.SignedAt(entry).Before(rescue.Time) { // an earlier restore has not lost it
		restoredLen = rescue.Entries
	}
	if err := c.cfg.View.KeepReplacement(entry, restoredLen); err != nil {
		c.cfg.Log.Error("replacement of the recovery key was not stored", "err", err)
	}
}

// isRestoredInvite reports whether an invite is open, and older than the last restore. A member's
// word, which nobody can verify, closes only such an invite.
func (c *Collector) isRestoredInvite(raw []byte) bool {
	var id invite.ID
	if len(raw) != len(id) {
		return false
	}
	copy(id[:], raw)
	state := c.cfg.Store.State().Snapshot()
	row, exists := state.Invite(id)
	restored := state.Documents().Epoch().Began()
	if rescue := c.currentRescue(); rescue.Pending {
		restored = rescue.Time
	}
	return exists && !row.Revoked && !row.Invite.Spent(len(row.Nodes)) && row.Invite.At(time.Now()) == nil && !row.Invite.NotBefore.After(restored)
}

// checkKept refuses a command that uses a replaced recovery key or a revoked invite.
func (c *Collector) checkKept(cmd command.Command) error {
	var statements []*warrenv1.Statement
	switch body := cmd.Body.(type) {
	case *warrenv1.InviteClaimed:
		return c.checkClaim(body.GetClaim())
	case *warrenv1.EntriesAppended:
		statements = body.GetEntries()
	case *warrenv1.Revoked:
		statements = append([]*warrenv1.Statement{body.GetRevocation()}, body.GetMore()...)
	}

	log := c.cfg.View.Now().Log
	for _, s := range statements {
		for _, signature := range s.GetSignatures() {
			if log != nil && log.OnlyKeeps(kindRecoveryKey, signature.GetKey()) {
				return fault.New(fault.Denied, "the recovery key given was replaced").Try("the newest recovery key of the mesh %s", log.Name())
			}
		}
	}
	return nil
}

func (c *Collector) checkClaim(statement *warrenv1.Statement) error {
	var claim warrenv1.Claim
	_ = identity.Decode(statement, identity.TypeClaim, &claim) // the state refuses a bad claim

	if c.cfg.View.Now().Log.OnlyKeeps(kindInvite, claim.GetInvite()) {
		return fault.New(fault.Denied, "the invite was revoked").Because("revoked").Try("ask for a new link")
	}
	return nil
}
