package api

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/catchup"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/proposer"
	"warren/node/records"
)

// controllersService serves `warren controllers`, and backups.
type controllersService struct{}

// listControllers lists the controllers as this machine sees them. A controller is reachable if
// this machine has a stream of updates from it, or if it responded to the last ping in the overlay.
// If none is reachable, none is shown as the leader.
func (m *Member) listControllers(ctx context.Context) []*warrenv1.ListedController {
	log := m.visibleLog()
	var out []*warrenv1.ListedController
	anyReachable := false
	for _, c := range m.Controllers(ctx) {
		lastPing, _ := m.Peers.Last(c.ID)
		up := c.Reachable || lastPing.Online
		anyReachable = anyReachable || up
		name := c.ID.Short()
		if d, ok := log.Device(c.ID); ok {
			name = d.Name
		}
		out = append(out, &warrenv1.ListedController{
			Id: c.ID.String(), Name: name, Voter: c.Voter, Leader: c.Leader, Reachable: up,
		})
	}

	for _, c := range out {
		c.Leader = c.GetLeader() && anyReachable
	}
	slices.SortFunc(out, func(a, b *warrenv1.ListedController) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}

// List implements ControllersService.
func (s controllersService) List(ctx context.Context, _ *warrenv1.ListControllersRequest) (*warrenv1.ListControllersResponse, error) {
	m := memberOf(ctx)
	m.Peers.Look(ctx) // pings the peers, so that listControllers has fresh results
	return &warrenv1.ListControllersResponse{Controllers: m.listControllers(ctx)}, nil
}

func (m *Member) describeController(ctx context.Context, id identity.NodeID) *warrenv1.ListedController {
	for _, c := range m.listControllers(ctx) {
		if c.GetId() == id.String() {
			return c
		}
	}
	d, _ := m.visibleLog().Device(id)
	return &warrenv1.ListedController{Id: id.String(), Name: d.Name}
}

// Add makes a controller a Raft voter. It implements ControllersService. Nothing new is signed,
// because the admin who approved the machine as a controller has already signed that role.
func (s controllersService) Add(ctx context.Context, req *warrenv1.AddControllerRequest) (*warrenv1.AddControllerResponse, error) {
	m := memberOf(ctx)
	if _, _, err := m.Caller.Admin(ctx); err != nil { // like any change, this needs an unlocked key
		return nil, err
	}
	d, err := m.Devices.Live(req.GetNode()) // fails for a revoked or removed machine
	if err != nil {
		return nil, err
	}

	switch log := m.View.Now().Log; {
	case log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, d.ID[:]):
		return nil, fault.New(fault.Denied, "%s was removed from the controllers for good", d.Name).Because("revoked").
			Try("warren leave on %s, then join with a link from warren invite --role controller", d.Name).Says(fault.NotAController, d.Name)
	case !log.IsController(d.ID):
		// If the OS is the obstacle, say so, since joining again would not help.
		if err := m.checkOSAllowsRole(ctx, d, trust.RoleController); err != nil {
			return nil, err
		}
		return nil, fault.New(fault.Conflict, "%s did not join as a controller", d.Name).
			Try("warren leave on %s, then join with a link from warren invite --role controller", d.Name).Says(fault.NotAController, d.Name)
	}

	voters, err := m.Proposer.AddVoter(ctx, d.ID)
	if err != nil {
		return nil, err
	}

	m.awaitView(ctx, func() bool { return slices.Contains(m.View.Now().Voters, d.ID) })
	c := m.describeController(ctx, d.ID)
	// AddVoter has proved both, even if this machine's view still lags.
	c.Voter = true
	c.Reachable = true
	return &warrenv1.AddControllerResponse{Controller: c, Voters: uint32(voters)}, nil
}

// awaitView waits briefly until isVisible reports that a committed change has reached the view,
// this machine's copy of the mesh's state.
func (m *Member) awaitView(ctx context.Context, isVisible func() bool) {
	ctx, cancel := context.WithTimeout(ctx, records.Settle)
	defer cancel()
	for {
		watch := m.View.Watch()
		if isVisible() {
			return
		}
		select {
		case <-watch:
		case <-ctx.Done():
			return
		}
	}
}

// Remove takes a controller out of the Raft cluster and revokes that role for good. The machine
// stays a member. It implements ControllersService.
func (s controllersService) Remove(ctx context.Context, req *warrenv1.RemoveControllerRequest) (*warrenv1.RemoveControllerResponse, error) {
	m := memberOf(ctx)
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	d, err := m.Devices.Live(req.GetNode())
	if err != nil {
		return nil, err
	}

	log := m.visibleLog()
	if !log.IsController(d.ID) {
		return nil, fault.New(fault.Conflict, "%s is not a controller", d.Name).Try("warren controllers").Says(fault.DoneAlready)
	}

	c := m.describeController(ctx, d.ID)
	otherVoters := slices.DeleteFunc(slices.Clone(m.View.Now().Voters), func(id identity.NodeID) bool { return id == d.ID })
	if c.GetVoter() && len(otherVoters) == 0 {
		return nil, proposer.LastVoter(d.Name)
	}

	stmt, err := trust.SignRevocation(log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, d.ID[:], req.GetReason(), time.Now(), key)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	if req.GetDryRun() {
		return &warrenv1.RemoveControllerResponse{Controller: c, Voters: uint32(len(otherVoters))}, nil
	}

	voters, err := m.Proposer.RemoveController(ctx, d.ID, stmt)
	if err != nil {
		return nil, err
	}
	m.awaitView(ctx, func() bool { return !m.visibleLog().IsController(d.ID) })
	return &warrenv1.RemoveControllerResponse{Controller: c, Voters: uint32(voters)}, nil
}

// GiveUp lets a restored controller go on without the members that have not answered. It implements
// ControllersService.
func (s controllersService) GiveUp(ctx context.Context, req *warrenv1.GiveUpRequest) (*warrenv1.GiveUpResponse, error) {
	m := memberOf(ctx)
	var key ed25519.PrivateKey
	var err error
	if len(req.GetRecovery()) > 0 {
		key, err = m.Caller.Recovery(req.GetRecovery())
	} else {
		_, key, err = m.Caller.Admin(ctx)
	}
	if err != nil {
		return nil, err
	}

	awaited, err := m.GiveUp(ctx, nil)
	if err != nil {
		return nil, err
	}
	out := &warrenv1.GiveUpResponse{Waited: awaited.GetNeeded() > 0, Missing: catchup.MissingNames(awaited, m.visibleLog())}
	if req.GetDryRun() || !out.GetWaited() {
		return out, nil
	}

	statement, err := catchup.SignGiveUp(m.View.Now().Log.Mesh(), awaited, key)
	if err == nil {
		_, err = m.GiveUp(ctx, statement)
	}
	return out, err
}

// backupChunkSize is how many bytes of a backup are sent in one message.
const backupChunkSize = 1 << 20

// Snapshot streams this controller's replicated state for a backup. It implements
// ControllersService.
func (s controllersService) Snapshot(ctx context.Context, _ *warrenv1.SnapshotRequest, stream warrenv1connect.ControllersServiceSnapshotServerStream) error {
	if uid := caller.UID(ctx); uid != 0 && uid != platform.OwnUID() { // a backup has the whole audit log
		return fault.New(fault.Denied, "only root and the user this node runs as can make a backup").Try("again as one of them")
	}

	backup, stale, err := memberOf(ctx).Backup(ctx)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(backup, backupChunkSize) {
		if err := stream.Send(&warrenv1.SnapshotPart{Data: chunk, Stale: stale}); err != nil {
			return err
		}
	}
	return nil
}
