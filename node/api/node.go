package api

import (
	"context"
	"log/slog"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/steady"
	"warren/mesh/engine"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/records"
	"warren/node/statedir"
	"warren/node/view"
)

// Controller is the state of one controller, as this machine sees it.
type Controller struct {
	ID        identity.NodeID
	Voter     bool
	Leader    bool
	Reachable bool
}

// Member gives the core's handlers access to a node that has joined a mesh. It is immutable.
type Member struct {
	Self     identity.NodeID
	Files    statedir.Files
	View     *view.Cache       // the local copy of the trust log (who is a member) and the policy
	Plan     func() plan.Plan  // returns this machine's desired configuration
	Proposer proposer.Proposer // submits commands to the controllers' Raft cluster
	Engine   *engine.Engine    // the WireGuard tunnels
	Gossip   Gossip

	Caller    caller.Keys        // authorises local users, and supplies the technician's key
	Devices   *directory.Devices // finds machines by name, tag or search
	Peers     *presence.Tracker  // knows who is online, and by which path
	Documents *documents.Client  // reads and writes signed settings
	Records   *records.Editor    // signs and commits changes to the trust log

	SharedReads *SharedReads // caches invites and requests to join for the console
	Audit       Audit
	// Controllers returns the state of each controller.
	Controllers func(ctx context.Context) []Controller
	// Contact returns when a controller last responded, or zero if none has since the start.
	Contact func() time.Time
	// Clocks asks controllers and peers for the time.
	Clocks func(ctx context.Context) []Clock
	// Backup returns a controller's state for a backup. stale is set if there is no leader.
	Backup func(ctx context.Context) (part []byte, stale bool, err error)
	// AwaitCatchUp waits while a controller that has just started may get a newer policy from its
	// members. It may be nil.
	AwaitCatchUp func(ctx context.Context) error
	// GiveUp returns whom a restored controller waits for. With a statement it also ends the wait.
	GiveUp func(ctx context.Context, statement *warrenv1.Statement) (*warrenv1.AwaitedMembers, error)
	// ExamineFeatures runs the checks that features add to warren doctor.
	ExamineFeatures func(ctx context.Context) []*warrenv1.Finding
	// LogFormat returns the storage format version of this controller's Raft log. It may be nil.
	LogFormat func() uint32
	// Problems polls the parts of the node for their current problems.
	Problems func() []problem.Problem
	Log      *slog.Logger
	// Retention is the clock by which ended grants are removed. Without it they stay.
	Retention *steady.Clock
}

// Gossip sends signed statements to this machine's peers.
type Gossip interface {
	// Say broadcasts a statement without waiting for its delivery.
	Say(*warrenv1.Statement)
}

// visibleLog returns the current trust log without the customers that are hidden on this machine.
// Admins see all of it.
func (m *Member) visibleLog() trust.Shown { return m.View.Shown(m.Self) }
