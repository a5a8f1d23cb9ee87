package state

import (
	"bytes"
	"slices"
	"time"

	"github.com/hashicorp/go-memdb"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// View is the controllers' replicated state at one moment. It is immutable, and its methods may be
// called from any goroutine. Their results are shared and must not be modified.
type View struct {
	db   *memdb.MemDB
	meta meta
}

// InviteRow is an invite, which lets a number of machines ask to join the mesh, with its status.
type InviteRow struct {
	Invite    invite.Invite
	Statement *warrenv1.Statement // the signed form of Invite
	// Nodes are the machines that have claimed the invite's uses, oldest claim first.
	Nodes   []identity.NodeID
	Refused Refused
	Revoked bool
}

// Refused describes the claims that were refused because other machines had taken every use of the
// invite.
type Refused struct {
	// Count stops at MaxRefused.
	Count int
	// Node, From and Time describe the newest attempt.
	Node identity.NodeID
	From string
	Time time.Time
}

// ClaimRow is a claim, a machine's signed request to join with an invite, with its status.
type ClaimRow struct {
	Claim     invite.Claim
	Statement *warrenv1.Statement
	// From is the address, outside the mesh's overlay network, that the claim came from.
	From string
	// Time is the leader's clock when the claim came.
	Time  time.Time
	State warrenv1.ClaimState
	// Rejection is the statement that rejected the claim, or nil.
	Rejection *warrenv1.Statement
}

// Snapshot returns a view of the current state. Its cost does not depend on the state's size.
func (s *State) Snapshot() View {
	db := s.db.Snapshot()
	return View{db: db, meta: metaIn(db.Txn(false))}
}

// Watch returns a channel that is closed at the next change. Call it before Snapshot, so that no
// change after that view is missed.
func (s *State) Watch() <-chan struct{} {
	ch, _, err := s.db.Txn(false).FirstWatch(tableMeta, byID, tableMeta)
	if err != nil {
		panic(err)
	}
	return ch
}

// Log returns the trust log, or nil before the mesh is founded.
func (v View) Log() *trust.Log { return v.meta.log }

// Policy returns the policy's text. Its revision is in the trust log.
func (v View) Policy() []byte { return v.meta.policy }

// Format returns the version of the command set that the mesh currently uses, which is at least 1.
func (v View) Format() uint32 { return v.meta.commandFormat() }

// Revision returns the Raft index of the newest change, or 0 before the first.
func (v View) Revision() uint64 { return v.meta.revision }

// Filled returns how much of MaxSnapshot the state takes, in percent.
func (v View) Filled() int { return v.meta.totalSize() * 100 / MaxSnapshot }

// Size returns how many bytes a snapshot takes, or a little more.
func (v View) Size() int { return v.meta.totalSize() }

// Audit returns the audit log.
func (v View) Audit() audit.Log { return v.meta.audit }

// Chain returns how far the audit log has received a device's hash chain of session reports.
func (v View) Chain(device identity.NodeID) audit.Chain {
	if row := getRow[chainRow](v.db.Txn(false), tableChains, byID, device.String()); row != nil {
		return row.chain
	}
	return audit.Chain{}
}

// Invites lists all invites, sorted by ID.
func (v View) Invites() []InviteRow {
	txn := v.db.Txn(false)
	rows := listRows[inviteRow](txn, tableInvites, byID)
	out := make([]InviteRow, 0, len(rows))
	for _, row := range rows {
		out = append(out, v.exportInvite(txn, row))
	}
	return out
}

// Invite finds an invite by its ID.
func (v View) Invite(id invite.ID) (InviteRow, bool) {
	txn := v.db.Txn(false)
	row := getRow[inviteRow](txn, tableInvites, byID, inviteKey(id))
	if row == nil {
		return InviteRow{}, false
	}
	return v.exportInvite(txn, row), true
}

func (v View) exportInvite(txn *memdb.Txn, row *inviteRow) InviteRow {
	claims := listRows[claimRow](txn, tableClaims, byInvite, row.ID)
	slices.SortFunc(claims, compareClaimsByTime)

	out := InviteRow{Invite: row.invite, Statement: row.statement, Refused: row.refused}
	for _, c := range claims {
		out.Nodes = append(out.Nodes, c.claim.Node)
	}
	out.Revoked = row.isRevoked(v.meta.log)
	return out
}

// Claims lists all claims, the oldest first.
func (v View) Claims() []ClaimRow {
	return v.exportClaims(listRows[claimRow](v.db.Txn(false), tableClaims, byID))
}

// Pending lists the claims that wait for a decision, the oldest first.
func (v View) Pending() []ClaimRow {
	return v.exportClaims(listRows[claimRow](v.db.Txn(false), tableClaims, byState, claimPending))
}

func (v View) exportClaims(rows []*claimRow) []ClaimRow {
	slices.SortFunc(rows, compareClaimsByTime)
	out := make([]ClaimRow, 0, len(rows))
	for _, row := range rows {
		out = append(out, row.exportRow())
	}
	return out
}

// Claim finds a machine's claim on an invite.
func (v View) Claim(id invite.ID, node identity.NodeID) (ClaimRow, bool) {
	row := getRow[claimRow](v.db.Txn(false), tableClaims, byID, claimKey(id, node))
	if row == nil {
		return ClaimRow{}, false
	}
	return row.exportRow(), true
}

func (row *claimRow) exportRow() ClaimRow {
	return ClaimRow{
		Claim: row.claim, Statement: row.statement, From: row.from, Time: row.time,
		State: warrenv1.ClaimState(row.State), Rejection: row.rejection,
	}
}

func compareClaimsByTime(a, b *claimRow) int {
	if c := a.time.Compare(b.time); c != 0 {
		return c
	}
	return bytes.Compare(a.claim.Node[:], b.claim.Node[:])
}

// Log returns the current trust log; see View.Log.
func (s *State) Log() *trust.Log { return s.Snapshot().Log() }

// Policy returns the current policy's text.
func (s *State) Policy() []byte { return s.Snapshot().Policy() }

// Revision returns the Raft index of the newest change.
func (s *State) Revision() uint64 { return s.Snapshot().Revision() }

// Marshal encodes the current state; see View.Marshal.
func (s *State) Marshal() ([]byte, error) { return s.Snapshot().Marshal() }
