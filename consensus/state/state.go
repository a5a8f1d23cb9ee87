package state

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
)

// Limits of the state. A claim is a machine's request to join the mesh with an invite.
const (
	// MaxPolicy bounds the policy's text. With its signed entry it has to fit
	// into one command.
	MaxPolicy = command.MaxSize - 128<<10
	// MaxEntries bounds the trust log's entries in one command.
	MaxEntries = 2048
	// MaxInvites and MaxClaims limit the stored invites and claims. Invites that ended long ago are
	// dropped to free space.
	MaxInvites = 10_000
	MaxClaims  = 100_000
	// MaxPending bounds the claims that wait for a decision.
	MaxPending = 10_000
	// MaxFrom bounds the address a claim came from, in bytes.
	MaxFrom = 256
	// MaxChains limits the devices whose hash chains of session reports the audit log tracks.
	MaxChains = 100_000
	// MaxRefused is the highest count of refused claims on an invite.
	MaxRefused = 255
)

// Result is the outcome of Apply.
type Result struct {
	// Err wraps exactly one of this package's errors if the command was refused. The state is then
	// unchanged, except that a claim on a used invite is counted.
	Err error
	// Revision is the Raft index of the newest change after the command.
	Revision uint64
}

// State is a controller's replicated state. Only one goroutine at a time may call Apply or
// Unmarshal. Any goroutine may call the other methods meanwhile.
type State struct {
	db        *memdb.MemDB
	sizeLimit int // of a snapshot, in bytes: MaxSnapshot
}

// New returns the empty state, before a mesh is founded.
func New() *State {
	db, err := memdb.NewMemDB(newSchema())
	if err != nil {
		panic(err) // the schema is constant, so this is a programming error
	}
	return &State{db: db, sizeLimit: MaxSnapshot}
}

// Apply applies the command that Raft committed at index. It is deterministic, and returns a result
// for every input; see the package's guarantees.
func (s *State) Apply(index uint64, c command.Command) (result Result) {
	tx := &transaction{txn: s.db.Txn(true), now: c.Time, sizeLimit: s.sizeLimit}
	tx.meta = metaIn(tx.txn)
	before := tx.meta.revision
	defer tx.txn.Abort() // does nothing after a commit
	defer func() {
		if p := recover(); p != nil {
			result = Result{Err: fmt.Errorf("%w: applying %s panicked: %v", ErrInvalid, c.Kind, p), Revision: before}
		}
	}()

	err := tx.applyCommand(c)
	commit := tx.dirty && (err == nil || tx.commitOnError)
	// The audit records count towards the size limit, so they are added before it is checked.
	if commit {
		tx.meta.revision = index
		tx.appendAuditRecords()
		if full := tx.meta.checkSize(c.Kind, s.sizeLimit); full != nil {
			commit = false
			if err == nil {
				err = full
			}
		}
	}

	if err != nil {
		err = classifyRefusal(fmt.Errorf("%s: %w", c.Kind, err))
	}
	if !commit {
		return Result{Err: err, Revision: before}
	}

	tx.putRow(tableMeta, &tx.meta)
	tx.txn.Commit()
	return Result{Err: err, Revision: index}
}

// transaction holds the uncommitted effects of one command.
type transaction struct {
	txn       *memdb.Txn
	meta      meta      // a working copy of all state outside the tables
	now       time.Time // the leader's time, from the command
	sizeLimit int       // State.sizeLimit
	// dirty means that something was written.
	dirty bool
	// commitOnError means that the writes are committed although the command was refused.
	commitOnError bool
	// auditRecords are added to the audit log when the transaction commits.
	auditRecords []*warrenv1.AuditRecord
}

func (tx *transaction) applyCommand(c command.Command) error {
	if c.Time.IsZero() {
		return fmt.Errorf("%w: no leader stamped it", ErrInvalid)
	}
	if body, ok := c.Body.(*warrenv1.MeshFounded); ok {
		return tx.foundMesh(body)
	}
	if tx.meta.log == nil {
		return fmt.Errorf("%w: no mesh is founded here", ErrInvalid)
	}
	if c.Format() > tx.meta.commandFormat() {
		return fmt.Errorf("%w: it is of format %d, in force is %d", ErrEarly, c.Format(), tx.meta.commandFormat())
	}

	switch body := c.Body.(type) {
	case *warrenv1.FormatRaised:
		return tx.raiseFormat(body)
	case *warrenv1.EntriesAppended:
		return tx.appendEntries(body)
	case *warrenv1.PolicyReplaced:
		return tx.replacePolicy(body)
	case *warrenv1.InviteMade:
		return tx.makeInvite(body)
	case *warrenv1.InviteClaimed:
		return tx.claimInvite(body)
	case *warrenv1.ClaimRejected:
		return tx.rejectClaim(body)
	case *warrenv1.Revoked:
		return tx.addRevocations(body)
	case *warrenv1.AuditNoted:
		return tx.recordNotes(body)
	case *warrenv1.MembersChanged:
		return tx.changeMembers(body)
	case *warrenv1.DocumentChanged:
		return tx.changeDocument(body)
	case *warrenv1.RowsChanged:
		return tx.changeRows(body)
	case *warrenv1.AuditShortened:
		// Drop the audit log's old hashes, if there are enough of them.
		tx.dirty = tx.meta.audit.CanShorten()
		tx.meta.audit = tx.meta.audit.Shorten()
		return nil
	default:
		return fmt.Errorf("%w: a body of %T", ErrInvalid, c.Body)
	}
}

// commandFormat returns the mesh's current format: the version of the command set, which is raised
// only once all controllers support the new one.
func (m *meta) commandFormat() uint32 { return max(m.format, 1) }

// raiseFormat switches to a newer format. The same or an older format changes nothing.
func (tx *transaction) raiseFormat(m *warrenv1.FormatRaised) error {
	if m.GetFormat() > tx.meta.commandFormat() {
		tx.meta.format = m.GetFormat()
		tx.dirty = true
	}
	return nil
}

// putRow inserts or replaces a row. It panics only if the row does not match the schema.
func (tx *transaction) putRow(table string, r row) {
	tx.meta.rowBytes += r.snapshotSize()
	if old, err := tx.txn.First(table, byID, r.primaryKey()); err != nil {
		panic(err)
	} else if old, ok := old.(row); ok {
		tx.meta.rowBytes -= old.snapshotSize()
	}

	if err := tx.txn.Insert(table, r); err != nil {
		panic(err)
	}
	tx.dirty = true
}

func (tx *transaction) deleteRow(table string, r row) {
	tx.meta.rowBytes -= r.snapshotSize()
	if err := tx.txn.Delete(table, r); err != nil {
		panic(err)
	}
	tx.dirty = true
}

// setLog replaces the trust log.
func (tx *transaction) setLog(log *trust.Log) {
	tx.meta.log = log
	tx.dirty = true
}
