package state

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/mesh/identity"
)

// An invite is a technician's signed permission to join the mesh, handed out as a link. A machine
// asks to join by a signed "claim", which takes one of the invite's "uses", and is pending until
// the machine is admitted or rejected. A "lasting" invite has no end, and no limit on its uses.

const (
	// maxLeaderLag is how far the leader's clock may lag behind an inviter's.
	maxLeaderLag = 10 * time.Minute
	// forgetAfter is how long after its end an invite may be dropped to free space.
	forgetAfter = 30 * 24 * time.Hour
	// MaxWaiting limits the pending claims on one lasting invite, so that a leaked link cannot keep
	// out the machines that use other links.
	MaxWaiting = 100
)

// makeInvite stores an invite. Repeating the same invite succeeds and changes nothing.
func (tx *transaction) makeInvite(m *warrenv1.InviteMade) error {
	s := m.GetInvite()
	inv, err := invite.Open(s, tx.meta.log.Mesh(), tx.meta.log)
	if err != nil {
		return err
	}
	if inviter, _ := tx.meta.log.Technician(inv.Signer); inviter.ServiceAccount {
		return fmt.Errorf("%w: %s is a service account, which makes no invites", ErrDenied, inviter.Name)
	}
	if needs := FormatOf(inv); tx.meta.commandFormat() < needs {
		return fmt.Errorf("%w: the invite is of format %d, in force is %d", ErrEarly, needs, tx.meta.commandFormat())
	}

	if row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(inv.ID)); row != nil {
		if identity.HashOf(row.statement) == identity.HashOf(s) {
			return nil
		}
		return fmt.Errorf("%w: invite %s", ErrTaken, inviteKey(inv.ID))
	}

	if err := checkInviteTime(inv, tx.now); err != nil {
		return err
	}
	if inv.NotBefore.After(tx.now.Add(maxLeaderLag)) {
		return fmt.Errorf("%w: invite %s begins in the future, by the controller's clock", ErrInvalid, inviteKey(inv.ID))
	}
	if err := tx.checkInviteLimits(inv); err != nil {
		return err
	}
	if err := tx.makeSpaceForInvite(); err != nil {
		return err
	}

	tx.putRow(tableInvites, newInvite(inv, s, tx.now))
	tx.meta.invites++
	tx.queueAuditRecord(audit.InviteMade(tx.meta.log, inv, s))
	return nil
}

// FormatOf returns the oldest format (version of the controllers' command set) that supports an
// invite, or 0 if every format does.
func FormatOf(inv invite.Invite) uint32 {
	switch {
	case inv.ServiceAccount:
		return command.AutomationSince
	case inv.Long(): // has an end, but lasts longer than an ordinary invite may
		return command.ProvidersSince
	case inv.Newer(): // is lasting, or sets a support level
		return command.CustomersSince
	}
	return 0
}

// checkInviteTime checks that an invite is valid at now, with a tolerance for a leader whose clock
// lags.
func checkInviteTime(inv invite.Invite, now time.Time) error {
	err := inv.At(now)
	if errors.Is(err, invite.ErrNotYet) && !now.Add(maxLeaderLag).Before(inv.NotBefore) {
		return nil
	}
	return err
}

// makeSpaceForInvite drops invites that ended long ago, with their claims, if the table is full. It
// fails if the table is then still full. The members that those invites admitted stay in the trust
// log.
func (tx *transaction) makeSpaceForInvite() error {
	if tx.meta.invites < MaxInvites {
		return nil
	}

	tx.forgetInvites(listRows[inviteRow](tx.txn, tableInvites, byID), forgetAfter)
	if tx.meta.invites >= MaxInvites {
		return fmt.Errorf("%w: %d invites", ErrFull, tx.meta.invites)
	}
	return nil
}

// forgetInvites drops the invites in rows that ended at least minAge ago and that no machine waits
// on. It also drops lasting invites that were revoked, since nobody can approve their waiting
// machines any more.
func (tx *transaction) forgetInvites(rows []*inviteRow, minAge time.Duration) {
	for _, row := range rows {
		stillLasts := row.invite.Lasting && !tx.isInviteOrInviterRevoked(row)
		isRecent := !row.invite.Lasting && tx.now.Sub(row.invite.NotAfter) < minAge
		if stillLasts || isRecent {
			continue
		}

		claims := listRows[claimRow](tx.txn, tableClaims, byInvite, row.ID)
		waiting := countPending(claims)
		if waiting > 0 && !row.invite.Lasting {
			continue
		}

		for _, claim := range claims {
			tx.deleteRow(tableClaims, claim)
			tx.meta.claims--
		}
		tx.meta.pending -= waiting

		if row.invite.Lasting && row.withdrawal != nil {
			continue // only this row holds the inviter's revocation; without it the invite could be replayed
		}
		tx.deleteRow(tableInvites, row)
		tx.meta.invites--
	}
}

// isInviteOrInviterRevoked reports whether an invite or its inviter was revoked.
func (tx *transaction) isInviteOrInviterRevoked(row *inviteRow) bool {
	return row.isRevoked(tx.meta.log) || tx.meta.log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, row.invite.Signer)
}

func countPending(claims []*claimRow) (n int) {
	for _, c := range claims {
		if c.State == claimPending {
			n++
		}
	}
	return n
}

// claimInvite binds one use of an invite to one machine. This compare-and-set is what limits an
// invite to its number of uses.
//
// A machine that holds a use may claim again, and while it waits, its newer claim replaces the
// older. A machine beyond the number of uses is refused, and the attempt is counted and shown.
func (tx *transaction) claimInvite(m *warrenv1.InviteClaimed) error {
	s := m.GetClaim()
	if !identity.ValidText(m.GetFrom(), MaxFrom) {
		return fmt.Errorf("%w: an address that is not printable or over %d bytes", ErrInvalid, MaxFrom)
	}
	row, claim, err := tx.verifyClaim(s)
	if err != nil {
		return err
	}

	earlier := getRow[claimRow](tx.txn, tableClaims, byID, claimKey(claim.Invite, claim.Node))
	if earlier != nil {
		if earlier.State == claimRejected {
			return fmt.Errorf("%w: machine %s was turned down", ErrDenied, claim.Node.Short())
		}
		if earlier.State == claimAdmitted || identity.HashOf(earlier.statement) == identity.HashOf(s) {
			return nil // a retry changes nothing
		}
	}

	if err := tx.checkClaimable(row, claim); err != nil {
		return err
	}
	if earlier == nil {
		if err := tx.reserveUse(row, claim, m); err != nil {
			return err
		}
		tx.queueAuditRecord(audit.Claimed(warrenv1.AuditAct_AUDIT_ACT_MACHINE_CLAIMED, row.invite, claim, m.GetFrom(), s))
	} else if claim.Time.Before(earlier.claim.Time) || claim.Keys.Counter < earlier.claim.Keys.Counter {
		return fmt.Errorf("%w: machine %s sent a newer claim before", ErrStale, claim.Node.Short())
	}

	next := newClaim(claim, s)
	next.from = m.GetFrom()
	next.time = tx.now
	tx.putRow(tableClaims, next)
	return nil
}

// verifyClaim verifies a claim against the invite that it names.
func (tx *transaction) verifyClaim(s *warrenv1.Statement) (*inviteRow, invite.Claim, error) {
	var c warrenv1.Claim
	if err := identity.Decode(s, identity.TypeClaim, &c); err != nil {
		return nil, invite.Claim{}, err
	}
	var id invite.ID
	if copy(id[:], c.GetInvite()) != len(c.GetInvite()) {
		return nil, invite.Claim{}, fmt.Errorf("%w: an invite id of %d bytes", ErrInvalid, len(c.GetInvite()))
	}

	row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(id))
	if row == nil {
		return nil, invite.Claim{}, fmt.Errorf("%w: no invite %s", ErrUnknown, inviteKey(id))
	}
	claim, err := invite.OpenClaim(s, row.invite)
	return row, claim, err
}

// checkClaimable checks that the invite still accepts claims, and that this machine may claim it.
func (tx *transaction) checkClaimable(row *inviteRow, claim invite.Claim) error {
	log := tx.meta.log
	switch {
	case row.isRevoked(log):
		return fmt.Errorf("%w: invite %s", ErrRevoked, row.ID)
	case log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_NODE, claim.Node[:]):
		return fmt.Errorf("%w: machine %s; it needs a new key", ErrRevoked, claim.Node.Short())
	case log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, row.invite.Signer):
		return fmt.Errorf("%w: technician %s, who made invite %s", ErrRevoked, row.invite.Inviter, row.ID)
	}
	// A machine that is already a member can claim only a technician's invite.
	if d, ok := log.Device(claim.Node); ok && row.invite.Role != invite.RoleTechnician {
		return fmt.Errorf("%w: machine %s is in the mesh as %s", ErrTaken, claim.Node.Short(), d.Name)
	}
	return checkInviteTime(row.invite, tx.now)
}

// reserveUse counts a new claim against the invite's uses and the state's limits. If no use is
// left, it records the refused attempt.
func (tx *transaction) reserveUse(row *inviteRow, claim invite.Claim, m *warrenv1.InviteClaimed) error {
	claims := listRows[claimRow](tx.txn, tableClaims, byInvite, row.ID)
	used := len(claims)
	if row.invite.Lasting && countPending(claims) >= MaxWaiting {
		return fmt.Errorf("%w: %d machines wait on invite %s", ErrFull, MaxWaiting, row.ID)
	}
	if row.invite.Spent(used) {
		if row.refused.Count < MaxRefused {
			next := *row
			next.refused = Refused{Count: row.refused.Count + 1, Node: claim.Node, From: m.GetFrom(), Time: tx.now}
			tx.putRow(tableInvites, &next)
			tx.commitOnError = true
			tx.queueAuditRecord(audit.Claimed(warrenv1.AuditAct_AUDIT_ACT_CLAIM_REFUSED, row.invite, claim, m.GetFrom(), m.GetClaim()))
		}
		return fmt.Errorf("%w: invite %s, %d of %d", ErrUsed, row.ID, used, row.invite.Uses)
	}

	if tx.meta.pending >= MaxPending || tx.meta.claims >= MaxClaims {
		// Make space by dropping the claims on revoked lasting invites.
		lasting := slices.DeleteFunc(listRows[inviteRow](tx.txn, tableInvites, byID), func(r *inviteRow) bool { return !r.invite.Lasting })
		tx.forgetInvites(lasting, 0)
	}
	if tx.meta.pending >= MaxPending {
		return fmt.Errorf("%w: %d claims wait for a decision", ErrFull, tx.meta.pending)
	}
	if tx.meta.claims >= MaxClaims {
		return fmt.Errorf("%w: %d claims", ErrFull, tx.meta.claims)
	}

	tx.meta.claims++
	tx.meta.pending++
	return nil
}

// rejectClaim rejects a machine's claim for good. Repeating the rejection changes nothing.
func (tx *transaction) rejectClaim(m *warrenv1.ClaimRejected) error {
	s := m.GetRejection()
	id, node, signer, at, err := readRejection(s, tx.meta.log.Mesh())
	if err != nil {
		return err
	}

	// Admins may reject any claim, and a customer's manager the claims of that customer's devices.
	// Inviter looks up any signer, and fails if they are revoked or may not sign at that time.
	name, admin, err := tx.meta.log.Inviter(signer, at)
	if err != nil {
		return err
	}
	if t, _ := tx.meta.log.Technician(signer); !admin && !t.Manages(tx.plainInviteCustomer(id)) {
		return fmt.Errorf("%w: %s is no admin", ErrDenied, name)
	}

	claim := getRow[claimRow](tx.txn, tableClaims, byID, claimKey(id, node))
	switch {
	case claim == nil:
		return fmt.Errorf("%w: machine %s claimed no use of invite %s", ErrUnknown, node.Short(), inviteKey(id))
	case claim.State == claimRejected:
		return nil
	case claim.State == claimAdmitted:
		return fmt.Errorf("%w: machine %s is admitted; it can be revoked", ErrStale, node.Short())
	}

	tx.setClaimState(claim, claimRejected, s)
	tx.queueAuditRecord(audit.Rejected(tx.meta.log, claim.claim, s))
	return nil
}

// plainInviteCustomer returns the customer of an invite for ordinary devices that are not privately
// owned, whose claims that customer's managers may reject. It returns "" for any other invite.
func (tx *transaction) plainInviteCustomer(id invite.ID) string {
	row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(id))
	if row == nil || row.invite.Role != invite.RoleDevice || row.invite.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED {
		return ""
	}
	return row.invite.Customer
}

// readRejection decodes a rejection and verifies its signature and form, but not the signer's
// rights.
func readRejection(s *warrenv1.Statement, mesh identity.MeshID) (id invite.ID, node identity.NodeID, signer []byte, at time.Time, err error) {
	var m warrenv1.Rejection
	signers, err := identity.Open(s, identity.TypeRejection, &m)
	if err != nil {
		return id, node, nil, at, err
	}
	switch {
	case len(signers) != 1:
		err = fmt.Errorf("%w: rejection with %d signatures, want one", ErrInvalid, len(signers))
	case !bytes.Equal(m.GetMesh(), mesh[:]):
		err = fmt.Errorf("%w: rejection of another mesh", ErrInvalid)
	case len(m.GetInvite()) != len(id) || len(m.GetNode()) != len(node):
		err = fmt.Errorf("%w: rejection of an invite or node of the wrong size", ErrInvalid)
	case m.GetTime() < 0 || m.GetTime() > math.MaxInt64/int64(time.Millisecond):
		err = fmt.Errorf("%w: time %d", ErrInvalid, m.GetTime())
	}

	copy(id[:], m.GetInvite())
	copy(node[:], m.GetNode())
	return id, node, signers[0], time.UnixMilli(m.GetTime()), err
}

// SignRejection signs the statement that rejects node's claim on an invite, with the key of an
// admin or a manager.
func SignRejection(mesh identity.MeshID, id invite.ID, node identity.NodeID, now time.Time, admin ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeRejection, &warrenv1.Rejection{
		Mesh: mesh[:], Invite: id[:], Node: node[:], Time: now.UnixMilli(),
	}, admin)
}
