package api

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/internal/webproxy"
	"warren/node/directory"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/platform"
	"warren/node/presence"
	"warren/node/problem"
	"warren/node/statedir"
)

// Local holds the dependencies of the local API, which serves the command line and the web console.
type Local struct {
	Features host.Features
	Files    statedir.Files
	// Membership returns this machine's membership as the state directory records it.
	Membership func() statedir.Member
	// Joined holds the running member, or nil while the machine is in no mesh, waits for approval,
	// or starts.
	Joined *atomic.Pointer[Member]
	// Ready reports whether the overlay is up.
	Ready func() bool
	// Up holds the options of `warren up`.
	Up      platform.Config
	Started time.Time
	// Lines returns the node's newest log lines.
	Lines func() string
	// Proxy is this machine's web proxy, or nil.
	Proxy *webproxy.Proxy
	// Version is the binary's version.
	Version string
	// Errors logs the errors that are returned to callers.
	Errors *Errors
	// Problems has the problems that parts of the node have reported.
	Problems *problem.List
	// Console is the web console, or nil if the node has none.
	Console Console
	// Found creates a mesh while this machine is in none.
	Found func(enrol.Founding) (statedir.Member, error)
	// Suggested is this machine's default name in a mesh that it creates.
	Suggested string
	// Stop stops the node. With leave, the machine also leaves the mesh.
	Stop func(leave bool)

	// founder is the local user who has called Found and has yet to save the recovery key, or nil.
	founder atomic.Pointer[int]
}

// joinedMember returns the running member, or an error that says why there is none. The errors
// carry a hint (Try), and some a reason for programs (Because) or a code for translation (Says).
func (l *Local) joinedMember() (*Member, error) {
	if m := l.Joined.Load(); m != nil {
		return m, nil
	}

	membership := l.Membership()
	if membership.Mesh == "" {
		return nil, fault.New(fault.NotFound, "this machine is not in a mesh yet").Try("warren console, to create one in your browser").Because("no-mesh").Says(fault.NoMesh)
	}
	if hasUnusedInvite := membership.KeepsLink(); hasUnusedInvite {
		return nil, fault.New(fault.Unavailable, "this machine has not joined yet, and keeps trying").Try("warren status")
	}
	if p := membership.Pending; p != nil {
		return nil, fault.New(fault.Unavailable, "this machine is waiting for approval; its six words are: %s", p.Phrase).Try("warren approve on an admin's machine").Says(fault.Waiting, p.Phrase)
	}
	return nil, fault.New(fault.Unavailable, "the node is starting").Try("again in a moment").Says(fault.Starting)
}

type nodeService struct{ local *Local }

// Status serves `warren status`, also before the machine is a member. It implements NodeService.
func (s nodeService) Status(ctx context.Context, _ *warrenv1.StatusRequest) (*warrenv1.StatusResponse, error) {
	membership := s.local.Membership()
	out := &warrenv1.StatusResponse{
		Mesh: membership.MeshName, MeshId: membership.Mesh, Ready: s.local.Ready(),
		Node: &warrenv1.Node{Name: membership.Name, Role: membership.Role},
	}
	if membership.Pending != nil {
		out.PendingPhrase = membership.Pending.Phrase
	}

	m := s.local.Joined.Load()
	if m == nil {
		addProblems(out, s.local.listProblems(ctx))
		return out, nil
	}

	snapshot := m.View.Now()
	out.Node.Id = m.Self.String()
	if d, ok := snapshot.Log.Device(m.Self); ok {
		out.Node.Name = d.Name
		out.Node.Role = d.Role()
		out.Node.Addresses = directory.Addresses(snapshot.Log, d)
		// A privately owned machine has a support level, which may let it reach some services.
		out.Support = invite.SupportWord(d.Support)
		if d.Support == warrenv1.Support_SUPPORT_SERVICES {
			out.Services = ownServices(m.View.Now(), m.Self)
		}
	}

	out.Revision = snapshot.Revision
	// NeedsFormat is the version of the data format that a binary must read to run here.
	out.NeedsFormat = snapshot.Needs()
	if m.LogFormat != nil {
		out.NeedsFormat = max(out.GetNeedsFormat(), m.LogFormat())
	}

	paths := m.Peers.Look(ctx) // pings the peers
	gossiped := m.Peers.Heard()
	out.PeersTotal = uint32(len(paths))
	for _, p := range paths {
		if online, _ := presence.Online(p, gossiped[p.ID]); online {
			out.PeersOnline++
		}
	}

	for _, c := range m.listControllers(ctx) {
		if c.GetLeader() {
			out.Leader = c.GetName()
		}
		out.Controllers = append(out.Controllers, &warrenv1.Controller{
			Name: c.GetName(), Id: c.GetId(), Voter: c.GetVoter(), Reachable: c.GetReachable(), Leader: c.GetLeader(),
		})
	}

	// Both may wait for a controller, so they do it at the same time.
	ofFeatures := make(chan []problem.Problem, 1)
	go func() { ofFeatures <- s.local.Features.Problems(ctx) }()
	whereabouts, backupProblems := s.local.Features.ControllerBackup(ctx)
	out.ControllerBackup = whereabouts
	addProblems(out, s.local.listProblems(ctx, slices.Concat(backupProblems, <-ofFeatures)...))
	return out, nil
}

// Down stops the node. To leave the mesh, the machine first revokes itself. It implements
// NodeService.
func (s nodeService) Down(ctx context.Context, req *warrenv1.DownRequest) (*warrenv1.DownResponse, error) {
	if req.GetLeave() {
		if m := s.local.Joined.Load(); m != nil {
			if err := m.revokeSelf(ctx); err != nil {
				m.Log.Warn("left without telling the mesh", "err", err)
			}
		}
	}

	s.local.Stop(req.GetLeave())
	return &warrenv1.DownResponse{}, nil
}
