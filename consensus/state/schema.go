package state

import (
	"encoding/hex"
	"time"

	"github.com/hashicorp/go-memdb"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// The tables and indexes of the state's in-memory database.
const (
	tableMeta    = "meta"
	tableInvites = "invites"
	tableClaims  = "claims"
	tableChains  = "chains"

	byID     = "id"
	byInvite = "invite"
	bySigner = "signer"
	byState  = "state"
)

// Rows are immutable once they are in the database. A field is exported if an index reads it.
type (
	// meta is a single row with all state outside the other tables, so that a snapshot of the
	// database is complete.
	meta struct {
		ID       string
		log      *trust.Log // nil before founding
		policy   []byte     // the policy's text
		revision uint64     // the Raft index of the last command that changed anything
		format   uint32     // the version of the command set in use; 0 means 1
		audit    audit.Log

		documents document.Set // signed settings, such as alert rules
		jobs      document.Set
		register  rows.Set // the inventory of hardware, software and services

		invites, claims, pending, chains int // counts of rows; pending counts the undecided claims
		rowBytes                         int // the sum of all rows' snapshotSize
	}
	// inviteRow holds a technician's signed permission to join the mesh.
	inviteRow struct {
		ID         string
		Signer     string // hex
		invite     invite.Invite
		made       time.Time // the leader's clock when the invite was stored
		statement  *warrenv1.Statement
		refused    Refused             // the attempts to join after the invite was used up
		withdrawal *warrenv1.Statement // nil unless the inviter has revoked it
	}
	// chainRow holds how far the audit log has received a device's hash chain of session reports.
	chainRow struct {
		ID      string // the NodeID
		node    identity.NodeID
		chain   audit.Chain
		emptyAt time.Time // when the leaky bucket of the device's rate limit is empty
	}
	// claimRow holds a machine's signed request to join with an invite.
	claimRow struct {
		ID        string // the invite's ID followed by the NodeID
		Invite    string
		State     int // claimPending, claimAdmitted or claimRejected
		claim     invite.Claim
		statement *warrenv1.Statement
		from      string // the network address that the claim came from
		time      time.Time
		rejection *warrenv1.Statement
	}
)

const (
	claimPending  = int(warrenv1.ClaimState_CLAIM_STATE_PENDING)
	claimAdmitted = int(warrenv1.ClaimState_CLAIM_STATE_ADMITTED)
	claimRejected = int(warrenv1.ClaimState_CLAIM_STATE_REJECTED)
)

func newSchema() *memdb.DBSchema {
	id := &memdb.IndexSchema{Name: byID, Unique: true, Indexer: &memdb.StringFieldIndex{Field: "ID"}}
	table := func(name string, more ...*memdb.IndexSchema) *memdb.TableSchema {
		t := &memdb.TableSchema{Name: name, Indexes: map[string]*memdb.IndexSchema{byID: id}}
		for _, index := range more {
			t.Indexes[index.Name] = index
		}
		return t
	}

	return &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{
		tableMeta: table(tableMeta),
		tableInvites: table(tableInvites, &memdb.IndexSchema{
			Name: bySigner, Indexer: &memdb.StringFieldIndex{Field: "Signer"},
		}),
		tableChains: table(tableChains),
		tableClaims: table(tableClaims,
			&memdb.IndexSchema{Name: byInvite, Indexer: &memdb.StringFieldIndex{Field: "Invite"}},
			&memdb.IndexSchema{Name: byState, Indexer: &memdb.IntFieldIndex{Field: "State"}},
		),
	}}
}

func inviteKey(id invite.ID) string { return hex.EncodeToString(id[:]) }

func newInvite(inv invite.Invite, s *warrenv1.Statement, made time.Time) *inviteRow {
	return &inviteRow{ID: inviteKey(inv.ID), Signer: hex.EncodeToString(inv.Signer), invite: inv, statement: s, made: made}
}

func claimKey(id invite.ID, node identity.NodeID) string { return inviteKey(id) + node.String() }

func newClaim(c invite.Claim, s *warrenv1.Statement) *claimRow {
	return &claimRow{
		ID: claimKey(c.Invite, c.Node), Invite: inviteKey(c.Invite), State: claimPending, claim: c, statement: s,
	}
}

// getRow finds a row by an index. It returns nil if there is none.
func getRow[R any](txn *memdb.Txn, table, index string, args ...any) *R {
	got, err := txn.First(table, index, args...)
	if err != nil {
		panic(err) // a wrong table or index
	}
	row, _ := got.(*R)
	return row
}

// listRows returns the matching rows in the order of the index.
func listRows[R any](txn *memdb.Txn, table, index string, args ...any) []*R {
	var rows []*R
	it, err := txn.Get(table, index, args...)
	if err != nil {
		panic(err)
	}

	for got := it.Next(); got != nil; got = it.Next() {
		if row, ok := got.(*R); ok {
			rows = append(rows, row)
		}
	}
	return rows
}

func metaIn(txn *memdb.Txn) meta {
	if m := getRow[meta](txn, tableMeta, byID, tableMeta); m != nil {
		return *m
	}
	return meta{ID: tableMeta}
}
