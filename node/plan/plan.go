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

// ErrNotMember means that the trust log has no record of this machine: it is
// not admitted yet, or the log held is too old to know.
var ErrNotMember = errors.New("this machine is not in the trust log")

// View is what a machine knows of its mesh, verified.
type View struct {
	Log *trust.Log
	// Policy is the one the log names; nil where its text is not here yet,
	// which allows nothing.
	Policy *policy.Policy
	// Keys and Endpoints give what a member stated last, as mesh.Directory
	// does; nil where nothing is known.
	Keys      func(identity.NodeID) (identity.Keys, bool)
	Endpoints func(identity.NodeID) (identity.Endpoints, bool)
	Now       time.Time
	// Vouched is the latest time that a controller has signed, unless it is far from Now.
	Vouched time.Time
	// Older tells that a member has said that it knows no small pools; nil is nobody.
	Older func(identity.NodeID) bool
}

// Self is the machine the plan is for.
type Self struct {
	ID identity.NodeID
	// RefuseRoutes keeps the networks of sites off this machine.
	RefuseRoutes bool
	// Exit is what the policy calls the exit that it wants to use; empty is none.
	Exit string
	// Limited are members that it wants to meet on the peer port, also without a grant.
	Limited []identity.NodeID
}

// Plan is what one machine does.
type Plan struct {
	Mesh    mesh.Config
	Session session.Plan
	Gateway gateway.Plan
	// Limited are those of Self.Limited and of the pool that the policy does not make peers;
	// sorted. They get a tunnel, and no rights.
	Limited []mesh.Peer
	// Pool is nil in a small mesh, where all peers gossip with each other.
	Pool *Pool
	// Silent are members this machine may meet but that have stated no keys
	// yet; sorted.
	Silent []identity.NodeID
	// Revoked tells that this machine itself was revoked: nothing else is set
	// but names.
	Revoked bool
	// Until is when the plan changes although the View does not; zero is
	// never. Clocks get set, so plan again every few minutes all the same.
	Until time.Time
	// Problems are what the people of this machine should know.
	Problems []problem.Problem
}

// For computes the plan of self. The errors are ErrNotMember and trust.ErrDamaged.
func For(view View, self Self) (Plan, error) {
	if view.Log == nil {
		return Plan{}, fmt.Errorf("machine %s: %w", self.ID.Short(), ErrNotMember)
	}
	p, err := build(view, self)
	if damaged := view.Log.Err(); damaged != nil {
		return Plan{}, damaged
	}
	return p, err
}

func build(view View, self Self) (Plan, error) {
	record, ok := view.Log.Device(self.ID)
	if !ok || record.Client != nil {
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
	b := &builder{view: view, self: record, wants: self, lans: NewLANs(view.Log.Sites()), plan: &p}
	b.dir, p.Until = view.Policy.Around(self.ID, view.Log, view.Now, b.count())
	b.dropEnded()
	b.compiled = policy.Compile(view.Policy, b.dir)
	b.build()
	return p, nil
}

// builder fills one Plan.
type builder struct {
	view     View
	self     trust.Device
	wants    Self
	site     trust.Site // the one that it is a gateway of
	lans     LANs
	dir      policy.Directory // of the machines that can concern self
	census   census
	inForce  bool // self is in dir
	compiled *policy.Compiled
	plan     *Plan
}

func (b *builder) build() {
	b.inForce = b.compiled.Has(b.self.ID)
	b.network()
	b.serve()
	b.remote()
	b.exit()
	b.filter()
	b.sessions()
	b.pool()
	b.limited()
	b.problems()
}

func (b *builder) report(p problem.Problem) { b.plan.Problems = append(b.plan.Problems, p) }
