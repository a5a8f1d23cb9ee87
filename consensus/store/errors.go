package store

import (
	"errors"
	"fmt"

	"warren/mesh/identity"
)

var (
	// ErrNotLeader matches every NotLeaderError. The command was not started.
	ErrNotLeader = errors.New("not the leader")
	// ErrNoLeader means that the context ended before a leader was known. The command was not
	// started.
	ErrNoLeader = errors.New("no leader")
	// ErrUnknownOutcome means that the command was started, and may or may not take effect.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrStopped means that Run has ended or is ending. The command was not started.
	ErrStopped = errors.New("store stopped")
	// ErrHalted means that the log has a command that this version cannot apply. The store serves
	// nothing until the binary is upgraded.
	ErrHalted = errors.New("store halted")
	// ErrDisk means that a write to this controller's disk failed, and is wrapped together with the
	// cause. The store keeps trying to write.
	ErrDisk = errors.New("the disk takes no changes")
	// ErrInUse means that another process has locked the state directory.
	ErrInUse = errors.New("state folder in use by another process")
	// ErrDamaged means that a file in the state directory is corrupt or missing.
	ErrDamaged = errors.New("damaged")
	// ErrForeign means that the state directory belongs to another mesh or node.
	ErrForeign = errors.New("state folder belongs to another mesh or node")
)

// NotLeaderError means that another controller is the Raft leader, and names it.
type NotLeaderError struct{ Leader identity.NodeID }

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("not the leader, which is %s", e.Leader.Short())
}

// Is makes errors.Is match ErrNotLeader.
func (e *NotLeaderError) Is(target error) bool { return target == ErrNotLeader }
