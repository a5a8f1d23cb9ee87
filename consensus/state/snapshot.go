package state

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

const (
	// Format is the version of the layout that Marshal writes. It only rises, and older layouts
	// stay readable.
	Format = 3
	// MaxSnapshot bounds a snapshot: 512 MiB.
	MaxSnapshot = 512 << 20
)

var (
	// ErrFormat means that a newer version wrote a snapshot.
	ErrFormat = errors.New("snapshot of a newer version")
	// ErrSnapshot means that the bytes are not a snapshot, or fail verification.
	ErrSnapshot = errors.New("snapshot not acceptable")
)

// Marshal encodes the whole view as a warrenv1.Snapshot. Equal states yield equal bytes.
func (v View) Marshal() ([]byte, error) {
	m := &warrenv1.Snapshot{Format: Format, Revision: v.meta.revision, Policy: v.meta.policy, Commands: v.meta.format}
	if log := v.meta.log; log != nil {
		m.Entries = log.Entries(0)
		m.Revocations = log.Revocations()
		m.Changes = log.Changes(0)
	}

	txn := v.db.Txn(false)
	for _, row := range listRows[inviteRow](txn, tableInvites, byID) {
		m.Invites = append(m.Invites, row.statement)
		m.InviteTimes = append(m.InviteTimes, row.made.UnixMilli())
		if row.withdrawal != nil {
			m.Withdrawals = append(m.Withdrawals, row.withdrawal)
		}
		if r := row.refused; r.Count != 0 {
			m.Refused = append(m.Refused, &warrenv1.RefusedClaims{
				Invite: row.invite.ID[:], Count: uint32(r.Count), Node: r.Node[:], From: r.From, Time: r.Time.UnixMilli(),
			})
		}
	}
	for _, row := range listRows[claimRow](txn, tableClaims, byID) {
		m.Claims = append(m.Claims, &warrenv1.StoredClaim{
			Claim: row.statement, From: row.from, Time: row.time.UnixMilli(),
			State: warrenv1.ClaimState(row.State), Rejection: row.rejection,
		})
	}

	m.Audit = v.marshalAudit(txn)
	m.Documents = v.meta.documents.Snapshot()
	m.Jobs = v.meta.jobs.Snapshot()
	m.Rows = slices.Collect(v.meta.register.After(0, nil))

	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode snapshot: %w", err)
	}
	if len(raw) > MaxSnapshot {
		return nil, fmt.Errorf("%w: %d bytes, over %d", ErrSnapshot, len(raw), MaxSnapshot)
	}
	return raw, nil
}

// Unmarshal replaces the state with a result of Marshal. It first verifies everything again: the
// chain, every signature, the policy's hash and the limits. On an error, which is ErrFormat or
// ErrSnapshot, the state stays as it was.
func (s *State) Unmarshal(raw []byte) error { return s.UnmarshalBeside(nil, raw) }

// UnmarshalBeside is a faster Unmarshal. It skips the signatures of the entries in known, a trust
// log that this machine has already verified.
func (s *State) UnmarshalBeside(known *trust.Log, raw []byte) error {
	if len(raw) > MaxSnapshot {
		return fmt.Errorf("%w: %d bytes, over %d", ErrSnapshot, len(raw), MaxSnapshot)
	}

	var m warrenv1.Snapshot
	if err := (proto.UnmarshalOptions{RecursionLimit: 16}).Unmarshal(raw, &m); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	switch {
	case m.GetFormat() == 0:
		return fmt.Errorf("%w: no format", ErrSnapshot)
	case m.GetCommands() > command.Newest:
		return fmt.Errorf("%w: commands of format %d, this one knows %d", ErrFormat, m.GetCommands(), command.Newest)
	case m.GetFormat() > Format, command.HasUnknown(&m):
		return fmt.Errorf("%w: format %d, this one reads %d", ErrFormat, m.GetFormat(), Format)
	}

	ch := &change{txn: s.db.Txn(true), meta: meta{ID: tableMeta}}
	defer ch.txn.Abort()
	for _, table := range []string{tableMeta, tableInvites, tableClaims, tableChains} {
		if _, err := ch.txn.DeleteAll(table, byID); err != nil {
			return fmt.Errorf("empty %s: %w", table, err)
		}
	}
	if err := ch.restoreSnapshot(&m, known); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}

	ch.meta.revision = m.GetRevision()
	ch.putRow(tableMeta, &ch.meta)
	ch.txn.Commit()
	return nil
}

func (ch *change) restoreSnapshot(m *warrenv1.Snapshot, known *trust.Log) error {
	if len(m.GetEntries()) == 0 {
		if proto.Size(m) != proto.Size(&warrenv1.Snapshot{Format: m.GetFormat(), Revision: m.GetRevision()}) {
			return errors.New("content without a genesis")
		}
		return nil
	}

	log, err := trust.Reopen(known, identity.HashOf(m.GetEntries()[0]), m.GetEntries(), m.GetRevocations())
	if err != nil {
		return err
	}
	if log, err = log.Amend(nil, m.GetChanges()...); err != nil {
		return err
	}
	if err := checkPolicyText(m.GetPolicy(), log); err != nil {
		return err
	}

	ch.meta.policy = m.GetPolicy()
	ch.meta.format = m.GetCommands()
	ch.setLog(log)

	if len(m.GetInviteTimes()) != len(m.GetInvites()) {
		return fmt.Errorf("%w: %d times of %d invites", ErrInvalid, len(m.GetInviteTimes()), len(m.GetInvites()))
	}
	for i, s := range m.GetInvites() {
		if err := ch.restoreInvite(s, m.GetInviteTimes()[i]); err != nil {
			return fmt.Errorf("invite %d: %w", i, err)
		}
	}
	for i, s := range m.GetWithdrawals() {
		row := ch.ownInvite(s)
		if row == nil {
			return fmt.Errorf("withdrawal %d: %w: it is not signed by the inviter", i, ErrDenied)
		}
		ch.putWithdrawal(*row, s)
	}

	for i, r := range m.GetRefused() {
		if err := ch.restoreRefused(r); err != nil {
			return fmt.Errorf("refused claims %d: %w", i, err)
		}
	}
	for i, c := range m.GetClaims() {
		if err := ch.restoreClaim(c); err != nil {
			return fmt.Errorf("claim %d: %w", i, err)
		}
	}

	if ch.meta.documents, err = document.Restore(m.GetDocuments(), log); err != nil {
		return err
	}
	if ch.meta.jobs, err = document.Restore(m.GetJobs(), log); err != nil {
		return err
	}
	if ch.meta.register, err = ch.meta.register.Extend(m.GetRows(), log); err != nil {
		return err
	}
	return ch.restoreAudit(m.GetAudit())
}

// restoreInvite checks only the properties of an invite that stay true, since the invite or its
// signer may have been revoked after it was stored.
func (ch *change) restoreInvite(s *warrenv1.Statement, made int64) error {
	inv, err := invite.Read(s, ch.meta.log.Mesh())
	if err != nil {
		return err
	}
	if !validTime(made) {
		return fmt.Errorf("%w: time %d", ErrInvalid, made)
	}

	t, ok := ch.meta.log.Technician(inv.Signer)
	needsAdmin := inv.Role == invite.RoleTechnician || !inv.Approval
	mayInvite := t.Admin || !needsAdmin
	switch {
	case !ok || t.Name != inv.Inviter || !mayInvite:
		return fmt.Errorf("%w: its signer may not give it", ErrDenied)
	case !ch.meta.log.Contains(inv.Head, inv.HeadSequence):
		return fmt.Errorf("%w: newer than the trust log", ErrStale)
	case getRow[inviteRow](ch.txn, tableInvites, byID, inviteKey(inv.ID)) != nil:
		return fmt.Errorf("%w: invite %s", ErrTaken, inviteKey(inv.ID))
	case ch.meta.invites >= MaxInvites:
		return fmt.Errorf("%w: over %d invites", ErrFull, MaxInvites)
	}

	ch.putRow(tableInvites, newInvite(inv, s, unixMilli(made)))
	ch.meta.invites++
	return nil
}

func (ch *change) restoreRefused(r *warrenv1.RefusedClaims) error {
	var id invite.ID
	refused := Refused{Count: int(r.GetCount()), From: r.GetFrom(), Time: unixMilli(r.GetTime())}
	copy(id[:], r.GetInvite())
	copy(refused.Node[:], r.GetNode())

	validSizes := len(r.GetInvite()) <= len(id) && len(r.GetNode()) == len(refused.Node)
	validCount := refused.Count != 0 && refused.Count <= MaxRefused
	validAttempt := identity.ValidText(refused.From, MaxFrom) && validTime(r.GetTime())
	if !validSizes || !validCount || !validAttempt {
		return fmt.Errorf("%w: a count of %d", ErrInvalid, r.GetCount())
	}

	row := getRow[inviteRow](ch.txn, tableInvites, byID, inviteKey(id))
	if row == nil || row.refused.Count != 0 {
		return fmt.Errorf("%w: no invite %s, or twice", ErrUnknown, inviteKey(id))
	}

	next := *row
	next.refused = refused
	ch.putRow(tableInvites, &next)
	return nil
}

func (ch *change) restoreClaim(m *warrenv1.StoredClaim) error {
	inviteRow, claim, err := ch.verifyClaim(m.GetClaim())
	if err != nil {
		return err
	}

	row := newClaim(claim, m.GetClaim())
	row.from = m.GetFrom()
	row.time = unixMilli(m.GetTime())
	row.State = int(m.GetState())
	row.rejection = m.GetRejection()

	switch {
	case !identity.ValidText(row.from, MaxFrom) || !validTime(m.GetTime()):
		return fmt.Errorf("%w: time %d, from %.40q", ErrInvalid, m.GetTime(), row.from)
	case getRow[claimRow](ch.txn, tableClaims, byID, row.ID) != nil:
		return fmt.Errorf("%w: two claims of machine %s", ErrTaken, claim.Node.Short())
	case !inviteRow.invite.Lasting && inviteRow.invite.Spent(len(listRows[claimRow](ch.txn, tableClaims, byInvite, row.Invite))):
		return fmt.Errorf("%w: invite %s", ErrUsed, row.Invite)
	case ch.meta.claims >= MaxClaims, row.State == claimPending && ch.meta.pending >= MaxPending:
		return fmt.Errorf("%w: %d claims, %d of them pending", ErrFull, ch.meta.claims, ch.meta.pending)
	}
	if err := ch.checkClaimState(row); err != nil {
		return err
	}

	ch.meta.claims++
	if row.State == claimPending {
		ch.meta.pending++
	}
	ch.putRow(tableClaims, row)
	return nil
}

// checkClaimState checks that a restored claim's state is backed by a record in the trust log if it
// is admitted, and by a valid rejection if it is rejected.
func (ch *change) checkClaimState(row *claimRow) error {
	if (row.State == claimRejected) != (row.rejection != nil) {
		return fmt.Errorf("%w: state %d with or without a rejection", ErrInvalid, row.State)
	}

	switch row.State {
	case claimPending:
		return nil
	case claimAdmitted:
		_, device := ch.meta.log.Device(row.claim.Node)
		_, technician := ch.meta.log.Technician(row.claim.Technician)
		if !device && !technician {
			return fmt.Errorf("%w: machine %s is not in the trust log", ErrDenied, row.claim.Node.Short())
		}
		return nil
	case claimRejected:
		id, node, signer, _, err := readRejection(row.rejection, ch.meta.log.Mesh())
		if err != nil {
			return err
		}
		wasManager := len(ch.meta.log.MandatesEver(signer, ch.plainInviteCustomer(id))) > 0
		t, _ := ch.meta.log.Technician(signer)
		mayReject := t.Admin || wasManager
		if !mayReject || claimKey(id, node) != row.ID {
			return fmt.Errorf("%w: rejection by nobody who may", ErrDenied)
		}
		return nil
	default:
		return fmt.Errorf("%w: claim state %d", ErrInvalid, row.State)
	}
}

func unixMilli(t int64) time.Time { return time.UnixMilli(t).UTC() }

// validTime reports whether t, in Unix milliseconds, is not negative and fits an int64 of
// nanoseconds.
func validTime(t int64) bool { return t >= 0 && t <= math.MaxInt64/int64(time.Millisecond) }
