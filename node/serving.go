package node

import (
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/host"
)

// serving is what a controller does for the features: it keeps the roster and the signed
// documents, and serves their routes and lanes. It implements host.Controller.
type serving struct {
	*controller.Controller
	member    *member
	documents *documents.Keeper
}

func (m *member) openServing() *serving {
	s := &serving{member: m}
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
	now := controller.Mesh{
		Name: m.membership().MeshName, View: m.view.Now(), Heard: m.gossip.Picture(), Documents: s.documents.InForce(time.Now()),
		WasUp:    func(id identity.NodeID) bool { _, ok := m.view.Facts().Endpoints(id); return ok },
		LastSeen: func(string) time.Time { return time.Time{} },
	}
	for _, f := range m.cfg.Features {
		if f.LastSeen != nil {
			now.LastSeen = f.LastSeen
		}
	}
	return now
}

func (s *serving) routes() []controller.Route {
	path, store := fleetv1connect.NewDocumentStoreServiceHandler(documents.Service{Keeper: s.documents, Roster: s.Roster}, controller.Options()...)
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
		{Name: "documents", On: host.OnController, Run: s.member.withReplica(s.documents.Run), Problems: s.documents.Problems, Optional: true},
	}
}
