package node

import (
	"context"
	"errors"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/v1/warrenv1connect"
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
	"warren/node/records"
)

// controllerHost implements host.Controller: the services that features, such as monitoring and
// jobs, get on a machine that is a controller. It keeps the roster (all machines, their presence
// and who may read their data) and the documents (signed settings, replicated by Raft). It also
// serves the features' HTTP routes, and receives their lanes, the queues of members' reports.
type controllerHost struct {
	*controller.Controller
	member    *member
	documents *documents.Keeper
	// heartbeats tracks who is online in a large mesh. A member counts as online while it attends,
	// that is, keeps a heartbeat stream open.
	heartbeats *heartbeat.Register
	// followers streams updates of the mesh's state to the members.
	followers *followers.Hub
}

func (m *member) openControllerHost() *controllerHost {
	h := &controllerHost{member: m, heartbeats: heartbeat.NewRegister(m.presence)}
	h.heartbeats.Attend(m.key.ID(), nil) // this controller counts as online while it runs
	h.followers = followers.New(followers.Config{
		Self: m.key.ID(), View: m.view, Presence: m.presence, Attending: h.heartbeats.Attending(),
		Checkpoints: m.auditor.witness.Statements, Resumed: m.auditor.witness.ResumedStatements, DiscardsNewer: m.membership().Rescue.DiscardNewer,
		AwaitsMembers: func() bool { return m.membership().Rescue.Pending },
	})

	h.documents = documents.New(documents.Config{
		State: h.State, Trust: func() *trust.Log { return m.view.Now().Log }, Key: m.key,
		File: m.cfg.Dir.Fleet("documents"), Propose: m.proposer.Propose, Log: m.log,
	})

	h.Controller = controller.New(controller.Config{
		Self: m.key.ID(), Mesh: h.rosterInputs, Routes: h.listRoutes, Lanes: m.cfg.Features.Lanes(), Allow: api.NewRates().Allow,
		Agentless: m.cfg.Features.Agentless(),
		// Each new roster goes to the node's running components that ask for it.
		Apply: func(r *fleet.Roster) {
			for _, p := range m.activeParts {
				if p.Roster != nil {
					p.Roster(r)
				}
			}
		},
	})
	return h
}

// Documents returns the newest documents that this controller has seen.
func (h *controllerHost) Documents() document.Set { return h.documents.Set() }

// Backup returns the replicated state, encoded for a backup.
func (h *controllerHost) Backup(ctx context.Context) ([]byte, error) {
	if h.member.replica.Load() == nil {
		return nil, errors.New("the controller has not opened its log yet")
	}

	// A restored controller must not save its old state as the newest.
	if err := h.member.awaitCatchUp(ctx); err != nil {
		return nil, err
	}
	encoded, _, err := h.member.backupState(ctx) // also if it may be stale for lack of a leader
	return encoded, err
}

// State returns the replica's state, or an empty state until the Raft log is open.
func (h *controllerHost) State() *state.State {
	if r := h.member.replica.Load(); r != nil {
		return r.State()
	}
	return state.New()
}

// Confirmed implements host.Controller.
func (h *controllerHost) Confirmed(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return h.member.cluster.Confirmed(ctx)
}

// rosterInputs returns the data from which the next roster is built.
func (h *controllerHost) rosterInputs() controller.Mesh {
	m := h.member
	listPresence := m.gossip.Picture
	return controller.Mesh{
		Name: m.membership().MeshName, View: m.view.Now(), Heard: listPresence, Documents: h.documents.InForce(time.Now()),
		WasUp: func(id identity.NodeID) bool { // a machine announces its endpoints when it first runs
			_, ok := m.view.Facts().Endpoints(id)
			return ok
		},
		LastSeen: h.lastSeen, Chassis: h.chassisOf, Overloaded: !h.heartbeats.Load().Since().IsZero(),
	}
}

// lastSeen returns when a machine last reported, or the zero time if it never has.
func (h *controllerHost) lastSeen(node string) time.Time {
	for _, f := range h.member.cfg.Features {
		if f.LastSeen != nil {
			return f.LastSeen(node)
		}
	}
	return time.Time{}
}

// chassisOf returns the chassis type that a machine has reported, or "".
func (h *controllerHost) chassisOf(node string) string {
	for i := range h.member.cfg.Features {
		if chassis := h.member.cfg.Features[i].Chassis; chassis != nil {
			return chassis(node)
		}
	}
	return ""
}

// expectHeartbeats makes a controller of a large mesh expect heartbeats from all machines that have
// ever been up. It does nothing on other machines, where h is nil.
func (h *controllerHost) expectHeartbeats(p plan.Plan, absent func() []gossip.Absentee) {
	if h == nil {
		return
	}
	if isSmallMesh := p.Pool == nil; isSmallMesh { // gossip alone tracks presence
		h.heartbeats.Forget()
		return
	}

	// Carry over from gossip the machines that went to sleep while the mesh was small.
	for _, a := range absent() {
		h.heartbeats.Recall(a.Metadata)
	}
	for _, peer := range p.Mesh.Peers {
		hasBeenUp := len(peer.Endpoints) > 0 || !peer.Home.IsZero() // Home is its relay
		if hasBeenUp {
			h.heartbeats.Expect(peer.ID, func() time.Time { return h.lastSeen(peer.ID.String()) })
		}
	}
}

func (h *controllerHost) overloadProblems() []problem.Problem {
	since := h.heartbeats.Load().Since()
	if since.IsZero() {
		return nil
	}

	return []problem.Problem{{
		Code: problem.Overloaded, Severity: problem.Warning, Target: problem.Here, Since: since,
		Summary: "this controller is too busy to hear its machines, so it calls those that are silent unknown and not down",
		Hint:    "give it more processor time, or find what takes it",
	}}
}

func (h *controllerHost) documentService() documents.Service {
	return documents.Service{Keeper: h.documents, Roster: h.Roster, View: h.member.view, AwaitsMembers: h.AwaitsMembers, Unheard: h.unheard}
}

// listRoutes returns the routes of the core's services, and those of the features.
func (h *controllerHost) listRoutes() []controller.Route {
	path, store := rpc.Service(fleetv1connect.RegisterDocumentStoreServiceHandler).Handler(h.documentService(), controller.Options()...)
	renames := records.RenameService{Roster: h.Roster, View: h.member.view, Dependents: h.member.cfg.Features.RenamingUnfiltered}
	renamePath, renameHandler := rpc.Service(warrenv1connect.RegisterRenameServiceHandler).Handler(renames, controller.Options()...)
	routes := []controller.Route{{Path: path, Access: controller.People, Handler: store}, {Path: renamePath, Access: controller.People, Handler: renameHandler}}
	for _, f := range h.member.cfg.Features {
		if f.Controller != nil {
			routes = append(routes, f.Controller()...)
		}
	}
	return routes
}

// listParts returns the long-running components that the node runs for h.
func (h *controllerHost) listParts() []host.Part {
	return []host.Part{
		{Name: "roster", Run: h.Run},
		{Name: "heartbeats", Run: h.heartbeats.Run, Problems: h.overloadProblems},
		{Name: "followers", Run: h.followers.Run},
		{Name: "documents", On: host.OnController, Run: h.member.withReplica(h.documents.Run), Problems: h.documents.Problems, Optional: true},
	}
}
