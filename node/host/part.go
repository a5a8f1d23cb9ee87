package host

import (
	"context"

	"warren/fleet"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// Part is a component that a member's node runs, described by its lifecycle hooks. Any hook may be
// nil.
type Part struct {
	Name string
	// On says on which members the part runs.
	On Place
	// Run works until ctx ends. A part that ends without an error has nothing to
	// do on this machine.
	Run func(ctx context.Context) error
	// BeforeStop is called when the node is told to stop, while all parts still run. It
	// returns within a few seconds.
	BeforeStop func(ctx context.Context)
	// Apply is called with each new view of the mesh and the plan (desired configuration) derived
	// from it. It must be quick and idempotent. A part that cannot apply a plan keeps its previous
	// configuration.
	Apply func(view.Now, plan.Plan) error
	// Roster is called on a controller with each new list of machines. It must not block.
	Roster func(*fleet.Roster)
	// Problems returns the part's current problems.
	Problems func() []problem.Problem
	// Optional marks a part that the machine can do without. If it fails, the failure is logged and
	// shown, and the part is restarted. The failure of any other part stops the node, which the
	// service manager restarts from the state on disk: a half-working node is harder to notice than
	// a stopped node.
	Optional bool
}

// Place says on which members a part runs. There is no Place for gateways, since any member can
// become a gateway while it runs. A gateway's part runs everywhere, and follows the plan.
type Place int

const (
	// Everywhere runs a part on every member.
	Everywhere Place = iota
	// OnController runs a part on a controller, until that role is revoked.
	OnController
	// OnLeader runs a part on the Raft leader, once for each term and with the leader's state
	// current.
	OnLeader
)
