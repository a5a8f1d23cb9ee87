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

// Controller is what this machine knows of one.
type Controller struct {
	ID        identity.NodeID
	Voter     bool
	Leader    bool
	Reachable bool
}

// Member is a node that is a member, as the kernel's handlers use it. It is immutable.
type Member struct {
	Self     identity.NodeID
	Files    statedir.Files
	View     *view.Cache
	Plan     func() plan.Plan
	Proposer proposer.Proposer
	Engine   *engine.Engine
	Gossip   Gossip

	Caller    caller.Keys
	Devices   *directory.Devices
	Peers     *presence.Tracker
	Documents *documents.Client
	Records   *records.Editor

	SharedReads *SharedReads
	Audit       Audit
	// Controllers tells how the controllers are, as seen from here.
	Controllers func(ctx context.Context) []Controller
	// Contact is when a controller was heard last; zero is not since the start.
	Contact func() time.Time
	// Clocks asks controllers and peers for the time.
	Clocks func(ctx context.Context) []Clock
	// Backup gives what a controller's backup is made of.
	Backup func(ctx context.Context) (part []byte, stale bool, err error)
	// AwaitCatchUp waits while a controller that has just started may get a newer policy from its members. It may be nil.
	AwaitCatchUp func(ctx context.Context)
	// ExamineFeatures runs the checks that features add to warren doctor.
	ExamineFeatures func(ctx context.Context) []*warrenv1.Finding
	// LogFormat is the format of this controller's log. It may be nil.
	LogFormat func() uint32
	// Problems are what the parts of the node find wrong just now.
	Problems func() []problem.Problem
	Log      *slog.Logger
	// Retention is the clock by which ended grants are removed. Without it they stay.
	Retention *steady.Clock
}

// Gossip is how this machine tells its peers.
type Gossip interface {
	// Say spreads a statement, and does not wait for that.
	Say(*warrenv1.Statement)
}

// log is the trust log in force, without the customers that are hidden here. Admins have all of it.
func (m *Member) log() trust.Shown { return m.View.Shown(m.Self) }
