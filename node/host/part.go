package host

import (
	"context"

	"warren/fleet"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// Part is one entry of what a member runs. What is nil does not concern it.
type Part struct {
	Name string
	// On says where it runs.
	On Place
	// Run works until ctx ends. A part that ends without an error has nothing to
	// do on this machine.
	Run func(ctx context.Context) error
	// BeforeStop is called when the node is told to stop, while all parts still run. It
	// returns within a few seconds.
	BeforeStop func(ctx context.Context)
	// Apply gives it its share of a new plan: quick, and harmless when repeated.
	// A part that cannot take it keeps what it had.
	Apply func(view.Now, plan.Plan) error
	// Roster gives it a controller's new roster, and does not block.
	Roster func(*fleet.Roster)
	// Problems is what it finds wrong when it is asked.
	Problems func() []problem.Problem
	// Optional is a part that the machine can do without: where it fails, that is
	// logged and shown, and it starts again. The failure of any other ends the
	// node, which the service manager starts anew from what is on disk: half a
	// node is harder to see than none.
	Optional bool
}

// Place is where a part runs. There is none for gateways, since any member can become
// one while it runs: such a part runs everywhere, and follows the plan.
type Place int

const (
	// Everywhere is every member.
	Everywhere Place = iota
	// OnController is a controller, until its right is revoked.
	OnController
	// OnLeader is the leader, once for each term and with its state current.
	OnLeader
)
