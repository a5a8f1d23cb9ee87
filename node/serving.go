package node

import (
	"context"
	"errors"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/followers"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/problem"
)

// serving is what a controller does for the features: it keeps the roster and the signed
// documents, and serves their routes and lanes. It implements host.Controller.
type serving struct {
	*controller.Controller
	member    *member
	documents *documents.Keeper
	// heartbeats serves the Attend streams of members, and followers their Follow streams.
	heartbeats *heartbeat.Register
	followers  *followers.Hub
}

func (m *member) openServing() *serving {
	s := &serving{member: m, heartbeats: heartbeat.NewRegister(m.presence)}
	s.heartbeats.Attend(m.key.ID(), nil) // for as long as it runs
	s.followers = followers.New(followers.Config{
		Self: m.key.ID(), View: m.view, Presence: m.presence, Attending: s.heartbeats.Attending(),
		Checkpoints: m.auditor.witness.Statements, Resumed: m.auditor.resumed, DiscardsNewer: m.membership().Rescue.DiscardNewer,
	})
	s.documents = documents.New(documents.Config{
		State: s.State, Trust: func() *trust.Log { return m.view.Now().Log }, Key: m.key,
		File: m.cfg.Dir.Fleet("documents"), Propose: m.proposer.Propose, Log: m.log,
	})
	s.Controller = controller.New(controller.Config{
		Self: m.key.ID(), Mesh: s.mesh, Routes: s.routes, Lanes: m.cfg.Features.Lanes(), Allow: api.NewRates().Allow,
		Agentless: m.cfg.Features.Agentless(),
		Apply: func(r *fleet.Roster) {
			for _, p := range m.active {
				if p.Roster != nil {
					p.Roster(r)
				}
			}
		},
	})
	return s
}

// Documents are the newest that this controller has seen.
func (s *serving) Documents() document.Set { return s.documents.Set() }

// Backup implements host.Controller.
func (s *serving) Backup(ctx context.Context) ([]byte, error) {
	if s.member.replica.Load() == nil {
		return nil, errors.New("the controller has not opened its log yet")
	}
	s.member.awaitCatchUp(ctx) // or a restored controller would save its old state as the newest
	part, _, err := s.member.backup(ctx)
	return part, err
}

// State is the replica's; an empty one until its log is open.
func (s *serving) State() *state.State {
	if r := s.member.replica.Load(); r != nil {
		return r.State()
	}
	return state.New()
}

// mesh is what the next roster is made of.
func (s *serving) mesh() controller.Mesh {
	m := s.member
	return controller.Mesh{
		Name: m.membership().MeshName, View: m.view.Now(), Heard: m.gossip.Picture, Documents: s.documents.InForce(time.Now()),
		WasUp: func(id identity.NodeID) bool {
			_, ok := m.view.Facts().Endpoints(id)
			return ok
		},
		LastSeen: s.lastSeen, Chassis: s.chassis, Overloaded: !s.heartbeats.Load().Since().IsZero(),
	}
}

// lastSeen is when a machine reported last; zero is never.
func (s *serving) lastSeen(node string) time.Time {
	for _, f := range s.member.cfg.Features {
		if f.LastSeen != nil {
			return f.LastSeen(node)
		}
	}
	return time.Time{}
}

// chassis is the one that a machine has reported; empty for none.
func (s *serving) chassis(node string) string {
	for i := range s.member.cfg.Features {
		if chassis := s.member.cfg.Features[i].Chassis; chassis != nil {
			return chassis(node)
		}
	}
	return ""
}

// expect waits for the heartbeats of the machines that have been up, where this is a controller.
func (s *serving) expect(p plan.Plan, absent func() []gossip.Absentee) {
	if s == nil {
		return
	}
	if p.Pool == nil {
		s.heartbeats.Forget()
		return
	}
	for _, a := range absent() { // they went to sleep while the mesh was small
		s.heartbeats.Recall(a.Metadata)
	}
	for _, peer := range p.Mesh.Peers {
		if len(peer.Endpoints) > 0 || !peer.Home.IsZero() {
			s.heartbeats.Expect(peer.ID, func() time.Time { return s.lastSeen(peer.ID.String()) })
		}
	}
}

func (s *serving) overloaded() []problem.Problem {
	since := s.heartbeats.Load().Since()
	if since.IsZero() {
		return nil
	}
	return []problem.Problem{{
		Code: problem.Overloaded, Severity: problem.Warning, Target: problem.Here, Since: since,
		Summary: "this controller is too busy to hear its machines, so it calls those that are silent unknown and not down",
		Hint:    "give it more processor time, or find what takes it",
	}}
}

func (s *serving) routes() []controller.Route {
	path, store := rpc.Service(fleetv1connect.RegisterDocumentStoreServiceHandler).Handler(documents.Service{Keeper: s.documents, Roster: s.Roster}, controller.Options()...)
	routes := []controller.Route{{Path: path, Access: controller.People, Handler: store}}
	for _, f := range s.member.cfg.Features {
		if f.Controller != nil {
			routes = append(routes, f.Controller()...)
		}
	}
	return routes
}

func (s *serving) parts() []host.Part {
	return []host.Part{
		{Name: "roster", Run: s.Run},
		{Name: "heartbeats", Run: s.heartbeats.Run, Problems: s.overloaded},
		{Name: "followers", Run: s.followers.Run},
		{Name: "documents", On: host.OnController, Run: s.member.withReplica(s.documents.Run), Problems: s.documents.Problems, Optional: true},
	}
}
