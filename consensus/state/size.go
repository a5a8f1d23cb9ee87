package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"warren/consensus/command"
)

// limitsSince is the first format (version of the command set) in which the replicated state's size
// is limited. The limit is tied to a format, because all controllers have to refuse the same
// commands.
const limitsSince = 3

// How full the state may get for each kind of command, in eighths of its size limit. A controller
// that starts or joins could not load a state that has outgrown its snapshot. Commands from
// machines are refused at three quarters, so that people can still fix the problem. People's
// commands are refused at seven eighths, so that they can still revoke. The rows of the register
// (the inventory) stop growing first, so that they never keep a machine out.
const (
	eighthsForRows     = 5
	eighthsForMachines = 6
	eighthsForPeople   = 7
	allEighths         = 8
)

// checkSize refuses a command that leaves the state larger than its kind of command may.
func (m *meta) checkSize(kind command.Kind, sizeLimit int) error {
	if m.commandFormat() < limitsSince {
		return nil
	}

	var eighths int
	switch kind {
	case command.InviteClaimed, command.AuditNoted:
		eighths = eighthsForMachines
	case command.Revoked, command.FormatRaised, command.AuditShortened:
		eighths = allEighths
	default:
		eighths = eighthsForPeople
	}

	size := m.totalSize()
	limit := sizeLimit / allEighths * eighths
	if size > limit {
		return fmt.Errorf("%w: what the mesh agrees on has %d MiB, of %d at most", ErrFull, size>>20, limit>>20)
	}
	return nil
}

// totalSize returns how many bytes a snapshot takes, or a little more.
func (m *meta) totalSize() int {
	const overhead = 128 // the snapshot's own numeric fields, and the lengths of its parts
	size := overhead + len(m.policy) + m.audit.Weight() + m.documents.Size() + m.jobs.Size() + m.register.Size() + m.rowBytes
	if m.log != nil {
		size += m.log.Size()
	}
	return size
}

// row is implemented by the rows of all tables.
type row interface {
	primaryKey() string
	// snapshotSize returns how many bytes of a snapshot the row takes, or a little more.
	snapshotSize() int
}

func (m *meta) primaryKey() string      { return m.ID }
func (r *inviteRow) primaryKey() string { return r.ID }
func (r *chainRow) primaryKey() string  { return r.ID }
func (r *claimRow) primaryKey() string  { return r.ID }

// Upper bounds of the protobuf encoding, in bytes.
const (
	fieldOverhead = 6  // a field's tag and length
	integerSize   = 12 // an integer field
)

func (m *meta) snapshotSize() int { return 0 } // totalSize counts its parts

func (r *inviteRow) snapshotSize() int {
	size := fieldOverhead + proto.Size(r.statement) + integerSize
	if r.withdrawal != nil {
		size += fieldOverhead + proto.Size(r.withdrawal)
	}
	if r.refused.Count != 0 {
		size += fieldOverhead + fieldOverhead + len(r.invite.ID) + integerSize + fieldOverhead + len(r.refused.Node) + fieldOverhead + len(r.refused.From) + integerSize
	}
	return size
}

func (r *chainRow) snapshotSize() int {
	return fieldOverhead + fieldOverhead + len(r.node) + integerSize + integerSize + fieldOverhead + len(r.chain.Head) + integerSize + integerSize
}

func (r *claimRow) snapshotSize() int {
	size := fieldOverhead + fieldOverhead + proto.Size(r.statement) + fieldOverhead + len(r.from) + integerSize + integerSize
	if r.rejection != nil {
		size += fieldOverhead + proto.Size(r.rejection)
	}
	return size
}
