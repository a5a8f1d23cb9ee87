package plan

import (
	"errors"
	"fmt"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/problem"
	"warren/session"
)

// ErrNotMember means that the trust log has no record of this machine: either it has not been
// admitted yet, or this copy of the log is too old.
var ErrNotMember = errors.New("this machine is not in the trust log")

// View is a machine's verified knowledge of its mesh, from which its Plan is computed.
type View struct {
	Log *trust.Log
	// Policy is the policy that the log names. It is nil if its text has not arrived yet, and then
	// nothing is allowed.
	Policy *policy.Policy
	// Keys and Endpoints return a member's latest announcements, as mesh.Directory does. They are
	// nil if nothing is known.
	Keys      func(identity.NodeID) (identity.Keys, bool)
	Endpoints func(identity.NodeID) (identity.Endpoints, bool)
	Now       time.Time
	// Vouched is the latest time that a controller has signed, unless it is far from Now. It keeps
	// a slow local clock from extending memberships.
	Vouched time.Time
}

// Self is the machine the plan is for.
type Self struct {
	ID identity.NodeID
	// RefuseRoutes keeps the networks of sites off this machine.
	RefuseRoutes bool
	// Exit is the policy's name for the exit gateway that this machine wants to use, or empty.
	Exit string
	// Limited lists members whose node-to-node API (the peer port) this machine wants to reach,
	// even if the policy grants no access between the two.
	Limited []identity.NodeID
}

// Plan is the desired configuration of one machine.
type Plan struct {
	Mesh    mesh.Config
	Session session.Plan
	Gateway gateway.Plan
	// Limited lists the members of Self.Limited and of the gossip pool that the policy does not
	// make peers, sorted. They get a tunnel, but no rights.
	Limited []mesh.Peer
	// Pool is the small group with which this machine gossips. It is nil in a small mesh, where all
	// peers gossip with each other.
	Pool *Pool
	// Silent lists the members that this machine may connect to, but that have announced no keys
	// yet, sorted.
	Silent []identity.NodeID
	// Revoked is true if this machine itself was revoked. The plan then has only its IDs and a
	// problem.
	Revoked bool
	// Until is when the plan changes even if the View does not, or zero for never. Clocks can be
	// adjusted, so recompute the plan every few minutes anyway.
	Until time.Time
	// Problems are shown to this machine's users.
	Problems []problem.Problem
}

// For computes the plan of self. The errors are ErrNotMember and trust.ErrDamaged.
func For(view View, self Self) (Plan, error) {
	if view.Log == nil {
		return Plan{}, fmt.Errorf("machine %s: %w", self.ID.Short(), ErrNotMember)
	}

	p, err := buildPlan(view, self)
	if damaged := view.Log.Err(); damaged != nil {
		return Plan{}, damaged
	}
	return p, err
}

func buildPlan(view View, self Self) (Plan, error) {
	record, ok := view.Log.Device(self.ID)
	isStockClient := record.Client != nil // it runs only WireGuard, and needs no plan
	if !ok || isStockClient {
		return Plan{}, fmt.Errorf("machine %s: %w", self.ID.Short(), ErrNotMember)
	}

	p := Plan{
		Mesh:    mesh.Config{Self: self.ID, Mesh: view.Log.Mesh()},
		Session: session.Plan{Mesh: view.Log.Mesh(), Self: self.ID},
	}
	if record.Revoked {
		p.Revoked = true
		p.Problems = []problem.Problem{{
			Code: problem.Revoked, Severity: problem.Critical, Target: problem.Here,
			Summary: "this machine was revoked and is no longer a member", Hint: "warren leave, then join with a new link",
		}}
		return p, nil
	}

	// List the current members that can concern this machine, and compile the policy for them.
	b := &builder{view: view, self: record, settings: self, lans: NewLANs(view.Log.Sites()), plan: &p}
	b.dir, p.Until = view.Policy.Around(self.ID, view.Log, view.Now, b.censusVisitor())
	b.dropEnded()
	b.compiled = policy.Compile(view.Policy, b.dir)
	b.fillPlan()
	return p, nil
}

// builder fills one Plan.
type builder struct {
	view            View
	self            trust.Device
	settings        Self       // this machine's local settings
	site            trust.Site // the site that self is a gateway of
	lans            LANs
	dir             policy.Directory // the machines that can concern self
	census          census           // all current machines, grouped for gossip pools
	isCurrentMember bool             // self is a current member, and so is in dir
	compiled        *policy.Compiled
	plan            *Plan
}

func (b *builder) fillPlan() {
	b.isCurrentMember = b.compiled.Has(b.self.ID)
	b.addNetwork()
	b.addGateway()
	b.addRemoteNetworks()
	b.addExit()
	b.addFilter()
	b.addSessions()
	b.addPool()
	b.addLimitedPeers()
	b.addProblems()
}

func (b *builder) addProblem(p problem.Problem) { b.plan.Problems = append(b.plan.Problems, p) }
