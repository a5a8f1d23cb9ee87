package state

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
)

// Limits of the state.
const (
	// MaxPolicy bounds the policy's text. With its signed entry it has to fit
	// into one command.
	MaxPolicy = command.MaxSize - 128<<10
	// MaxEntries bounds the entries of one command.
	MaxEntries = 2048
	// MaxInvites and MaxClaims limit the stored invites and claims. Invites that ended long ago are
	// dropped to free space.
	MaxInvites = 10_000
	MaxClaims  = 100_000
	// MaxPending bounds the claims that wait for a decision.
	MaxPending = 10_000
	// MaxFrom bounds the address a claim came from, in bytes.
	MaxFrom = 256
	// MaxChains limits the devices whose chains of audit notes are tracked.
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
	ch := &change{txn: s.db.Txn(true), now: c.Time, sizeLimit: s.sizeLimit}
	ch.meta = metaIn(ch.txn)
	before := ch.meta.revision
	defer ch.txn.Abort() // does nothing after a commit
	defer func() {
		if p := recover(); p != nil {
			result = Result{Err: fmt.Errorf("%w: applying %s panicked: %v", ErrInvalid, c.Kind, p), Revision: before}
		}
	}()

	err := ch.applyCommand(c)
	commit := ch.dirty && (err == nil || ch.commitOnError)
	if commit {
		ch.meta.revision = index
		ch.appendAuditRecords()
		if full := ch.meta.checkSize(c.Kind, s.sizeLimit); full != nil {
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

	ch.putRow(tableMeta, &ch.meta)
	ch.txn.Commit()
	return Result{Err: err, Revision: index}
}

// change is the transaction in which one command is applied.
type change struct {
	txn       *memdb.Txn
	meta      meta
	now       time.Time
	sizeLimit int // State.sizeLimit
	// dirty means that something was written.
	dirty bool
	// commitOnError means that the writes are committed although the command was refused.
	commitOnError bool
	// records are added to the audit log when the transaction commits.
	records []*warrenv1.AuditRecord
}

func (ch *change) applyCommand(c command.Command) error {
	if c.Time.IsZero() {
		return fmt.Errorf("%w: no leader stamped it", ErrInvalid)
	}
	if body, ok := c.Body.(*warrenv1.MeshFounded); ok {
		return ch.foundMesh(body)
	}
	if ch.meta.log == nil {
		return fmt.Errorf("%w: no mesh is founded here", ErrInvalid)
	}
	if c.Format() > ch.meta.commandFormat() {
		return fmt.Errorf("%w: it is of format %d, in force is %d", ErrEarly, c.Format(), ch.meta.commandFormat())
	}

	switch body := c.Body.(type) {
	case *warrenv1.FormatRaised:
		return ch.raiseFormat(body)
	case *warrenv1.EntriesAppended:
		return ch.appendEntries(body)
	case *warrenv1.PolicyReplaced:
		return ch.replacePolicy(body)
	case *warrenv1.InviteMade:
		return ch.makeInvite(body)
	case *warrenv1.InviteClaimed:
		return ch.claimInvite(body)
	case *warrenv1.ClaimRejected:
		return ch.rejectClaim(body)
	case *warrenv1.Revoked:
		return ch.addRevocations(body)
	case *warrenv1.AuditNoted:
		return ch.recordNotes(body)
	case *warrenv1.MembersChanged:
		return ch.changeMembers(body)
	case *warrenv1.DocumentChanged:
		return ch.changeDocument(body)
	case *warrenv1.RowsChanged:
		return ch.changeRows(body)
	case *warrenv1.AuditShortened:
		ch.dirty = ch.meta.audit.CanShorten()
		ch.meta.audit = ch.meta.audit.Shorten()
		return nil
	default:
		return fmt.Errorf("%w: a body of %T", ErrInvalid, c.Body)
	}
}

// commandFormat returns the mesh's current format of commands.
func (m *meta) commandFormat() uint32 { return max(m.format, 1) }

// raiseFormat switches to a newer format. The same or an older format changes nothing.
func (ch *change) raiseFormat(m *warrenv1.FormatRaised) error {
	if m.GetFormat() > ch.meta.commandFormat() {
		ch.meta.format = m.GetFormat()
		ch.dirty = true
	}
	return nil
}

// putRow inserts or replaces a row. It panics only if the row does not match the schema.
func (ch *change) putRow(table string, r row) {
	ch.meta.rowBytes += r.snapshotSize()
	if old, err := ch.txn.First(table, byID, r.primaryKey()); err != nil {
		panic(err)
	} else if old, ok := old.(row); ok {
		ch.meta.rowBytes -= old.snapshotSize()
	}

	if err := ch.txn.Insert(table, r); err != nil {
		panic(err)
	}
	ch.dirty = true
}

func (ch *change) deleteRow(table string, r row) {
	ch.meta.rowBytes -= r.snapshotSize()
	if err := ch.txn.Delete(table, r); err != nil {
		panic(err)
	}
	ch.dirty = true
}

// setLog replaces the trust log.
func (ch *change) setLog(log *trust.Log) {
	ch.meta.log = log
	ch.dirty = true
}
