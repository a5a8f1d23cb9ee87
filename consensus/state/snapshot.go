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

// A snapshot is the controllers' whole replicated state in one message. Besides the trust log, it
// holds the invites and their "claims", the machines' requests to join. A claim is "rejected" by a
// person, or "refused" because the invite was used up; only a count is stored of the latter.
// A snapshot states two format numbers: that of its own layout, and that of the mesh's commands.

const (
	// Format is the version of the layout that Marshal writes. It only rises, and older layouts
	// stay readable.
	Format = 3
	// MaxSnapshot bounds a snapshot: 512 MiB.
	MaxSnapshot = 512 << 20
)

var (
	// ErrFormat means that a newer release wrote a snapshot.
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
	m.Rows = slices.Collect(v.meta.register.After(0, nil)) // all of them, unfiltered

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

	tx := &transaction{txn: s.db.Txn(true), meta: meta{ID: tableMeta}}
	defer tx.txn.Abort()
	for _, table := range []string{tableMeta, tableInvites, tableClaims, tableChains} {
		if _, err := tx.txn.DeleteAll(table, byID); err != nil {
			return fmt.Errorf("empty %s: %w", table, err)
		}
	}
	if err := tx.restoreSnapshot(&m, known); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}

	tx.meta.revision = m.GetRevision()
	tx.putRow(tableMeta, &tx.meta)
	tx.txn.Commit()
	return nil
}

// restoreSnapshot verifies each section of a snapshot, and writes it to the emptied database.
func (tx *transaction) restoreSnapshot(m *warrenv1.Snapshot, known *trust.Log) error {
	if len(m.GetEntries()) == 0 { // no mesh is founded yet, so everything else must be empty too
		if proto.Size(m) != proto.Size(&warrenv1.Snapshot{Format: m.GetFormat(), Revision: m.GetRevision()}) {
			return errors.New("content without a genesis")
		}
		return nil
	}

	// The trust log comes first, since everything else is verified against it.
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

	tx.meta.policy = m.GetPolicy()
	tx.meta.format = m.GetCommands()
	tx.setLog(log)

	// Restore the invites, and their withdrawals: revocations by an inviter who is no admin.
	if len(m.GetInviteTimes()) != len(m.GetInvites()) {
		return fmt.Errorf("%w: %d times of %d invites", ErrInvalid, len(m.GetInviteTimes()), len(m.GetInvites()))
	}
	for i, s := range m.GetInvites() {
		if err := tx.restoreInvite(s, m.GetInviteTimes()[i]); err != nil {
			return fmt.Errorf("invite %d: %w", i, err)
		}
	}
	for i, s := range m.GetWithdrawals() {
		row := tx.findWithdrawnInvite(s)
		if row == nil {
			return fmt.Errorf("withdrawal %d: %w: it is not signed by the inviter", i, ErrDenied)
		}
		tx.putWithdrawal(*row, s)
	}

	for i, r := range m.GetRefused() {
		if err := tx.restoreRefused(r); err != nil {
			return fmt.Errorf("refused claims %d: %w", i, err)
		}
	}
	for i, c := range m.GetClaims() {
		if err := tx.restoreClaim(c); err != nil {
			return fmt.Errorf("claim %d: %w", i, err)
		}
	}

	if tx.meta.documents, err = document.Restore(m.GetDocuments(), log); err != nil {
		return err
	}
	if tx.meta.jobs, err = document.Restore(m.GetJobs(), log); err != nil {
		return err
	}
	if tx.meta.register, err = tx.meta.register.Extend(m.GetRows(), log); err != nil {
		return err
	}
	return tx.restoreAudit(m.GetAudit())
}

// restoreInvite checks only the properties of an invite that stay true, since the invite or its
// signer may have been revoked after it was stored.
func (tx *transaction) restoreInvite(s *warrenv1.Statement, made int64) error {
	inv, err := invite.Read(s, tx.meta.log.Mesh())
	if err != nil {
		return err
	}
	if !validTime(made) {
		return fmt.Errorf("%w: time %d", ErrInvalid, made)
	}

	t, ok := tx.meta.log.Technician(inv.Signer)
	needsAdmin := inv.Role == invite.RoleTechnician || !inv.Approval
	mayInvite := t.Admin || !needsAdmin
	switch {
	case !ok || t.Name != inv.Inviter || !mayInvite:
		return fmt.Errorf("%w: its signer may not give it", ErrDenied)
	case !tx.meta.log.Contains(inv.Head, inv.HeadSequence):
		return fmt.Errorf("%w: newer than the trust log", ErrStale)
	case getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(inv.ID)) != nil:
		return fmt.Errorf("%w: invite %s", ErrTaken, inviteKey(inv.ID))
	case tx.meta.invites >= MaxInvites:
		return fmt.Errorf("%w: over %d invites", ErrFull, MaxInvites)
	}

	tx.putRow(tableInvites, newInvite(inv, s, unixMilli(made)))
	tx.meta.invites++
	return nil
}

func (tx *transaction) restoreRefused(r *warrenv1.RefusedClaims) error {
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

	row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(id))
	if row == nil || row.refused.Count != 0 {
		return fmt.Errorf("%w: no invite %s, or twice", ErrUnknown, inviteKey(id))
	}

	next := *row
	next.refused = refused
	tx.putRow(tableInvites, &next)
	return nil
}

func (tx *transaction) restoreClaim(m *warrenv1.StoredClaim) error {
	inviteRow, claim, err := tx.verifyClaim(m.GetClaim())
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
	case getRow[claimRow](tx.txn, tableClaims, byID, row.ID) != nil:
		return fmt.Errorf("%w: two claims of machine %s", ErrTaken, claim.Node.Short())
		// A lasting invite has no limit on its uses, so its claims need not be counted.
	case !inviteRow.invite.Lasting && inviteRow.invite.Spent(len(listRows[claimRow](tx.txn, tableClaims, byInvite, row.Invite))):
		return fmt.Errorf("%w: invite %s", ErrUsed, row.Invite)
	case tx.meta.claims >= MaxClaims, row.State == claimPending && tx.meta.pending >= MaxPending:
		return fmt.Errorf("%w: %d claims, %d of them pending", ErrFull, tx.meta.claims, tx.meta.pending)
	}
	if err := tx.checkClaimState(row); err != nil {
		return err
	}

	tx.meta.claims++
	if row.State == claimPending {
		tx.meta.pending++
	}
	tx.putRow(tableClaims, row)
	return nil
}

// checkClaimState checks that a restored claim's state is backed by a record in the trust log if it
// is admitted, and by a valid rejection if it is rejected.
func (tx *transaction) checkClaimState(row *claimRow) error {
	if (row.State == claimRejected) != (row.rejection != nil) {
		return fmt.Errorf("%w: state %d with or without a rejection", ErrInvalid, row.State)
	}

	switch row.State {
	case claimPending:
		return nil
	case claimAdmitted:
		_, device := tx.meta.log.Device(row.claim.Node)
		_, technician := tx.meta.log.Technician(row.claim.Technician)
		if !device && !technician {
			return fmt.Errorf("%w: machine %s is not in the trust log", ErrDenied, row.claim.Node.Short())
		}
		return nil
	case claimRejected:
		id, node, signer, _, err := readRejection(row.rejection, tx.meta.log.Mesh())
		if err != nil {
			return err
		}
		// A customer's manager may have lost that right (the mandate) since, so past mandates
		// count.
		wasManager := len(tx.meta.log.MandatesEver(signer, tx.plainInviteCustomer(id))) > 0
		t, _ := tx.meta.log.Technician(signer)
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
